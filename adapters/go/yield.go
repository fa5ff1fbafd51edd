package hawser

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

// The longest times between two looks at the program's sockets, while turns have no records and while they
// have some. A look takes two system calls.
const (
	idleLookInterval = 10 * time.Microsecond
	busyLookInterval = 100 * time.Microsecond
)

// yielder lets the program's goroutines run between the turns of an event loop that polls.
//
// Go's runtime looks at sockets only when a processor has no goroutine to run, or every 10 ms. After
// Gosched, it has one. So the loop sometimes waits for a descriptor that it has made readable itself.
type yielder struct {
	file       *os.File // An eventfd. The runtime gets an event for each write, so it is never read.
	descriptor syscall.RawConn
	wake       func(uintptr) bool // The method wakeOnce, which would be allocated for each use.
	hasWritten bool
	hadRecords bool      // True if the last turn had records.
	start      time.Time // The following times count from here.
	idleSince  time.Duration
	lastLook   time.Duration
}

func newYielder() (*yielder, error) {
	fd, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if errno != 0 {
		return nil, os.NewSyscallError("eventfd2", errno)
	}
	y := &yielder{file: os.NewFile(fd, "hawser-yield"), start: time.Now()}
	y.wake = y.wakeOnce
	var err error
	if y.descriptor, err = y.file.SyscallConn(); err != nil {
		y.close()
		return nil, err
	}
	return y, nil
}

func (y *yielder) close() { y.file.Close() }

// yield returns when the goroutines that are ready have had a chance to run.
func (y *yielder) yield(hadRecords bool) {
	y.hasWritten = false
	if !y.isLookDue(time.Since(y.start), hadRecords) || y.descriptor.Read(y.wake) != nil {
		runtime.Gosched()
	}
}

func (y *yielder) isLookDue(now time.Duration, hadRecords bool) bool {
	// The goroutines that handle records run until the next turn, so idle time begins after that.
	if hadRecords || y.hadRecords {
		y.idleSince = now
	}
	y.hadRecords = hadRecords
	if now-y.idleSince < idleLookInterval && now-y.lastLook < busyLookInterval {
		return false
	}
	y.idleSince, y.lastLook = now, now
	return true
}

// wakeOnce makes the descriptor readable, and returns false until the runtime has noticed that.
func (y *yielder) wakeOnce(fd uintptr) bool {
	if y.hasWritten {
		return true
	}
	y.hasWritten = true
	one := uint64(1)
	_, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(&one)), unsafe.Sizeof(one))
	return errno != 0
}
