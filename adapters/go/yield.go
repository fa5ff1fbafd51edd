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

// emptyGoschedMax is the longest time of a Gosched that has found no other goroutine.
const emptyGoschedMax = 3 * time.Microsecond

// yielder lets the program's goroutines run between the turns of an event loop that polls.
//
// Go's runtime looks at sockets only when a processor has no goroutine to run, or every 10 ms. After
// Gosched, it has one. So the loop sometimes waits for a descriptor that it has made readable itself.
type yielder struct {
	file       *os.File // An eventfd. The runtime gets an event for each write, so it is never read.
	descriptor syscall.RawConn
	wake       func(uintptr) bool // The method wakeOnce, which would be allocated for each use.
	hasWritten bool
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
	before := time.Since(y.start)
	runtime.Gosched()
	if y.isLookDue(before, time.Since(y.start), hadRecords) {
		y.look()
	}
}

// isLookDue takes the times before and after Gosched.
func (y *yielder) isLookDue(before, now time.Duration, hadRecords bool) bool {
	if hadRecords {
		y.idleSince = now
	}
	// While other goroutines keep the processor busy, the loop itself would wait up to 10 ms.
	if now-before > emptyGoschedMax {
		return false
	}
	if now-y.idleSince < idleLookInterval && now-y.lastLook < busyLookInterval {
		return false
	}
	y.idleSince, y.lastLook = now, now
	return true
}

// look returns when the runtime has looked at all descriptors.
func (y *yielder) look() {
	y.hasWritten = false
	_ = y.descriptor.Read(y.wake) // After an error, the loop goes on without the look.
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
