package hawser

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"
)

// socketsInterval is the number of empty turns between two looks at the program's sockets.
const socketsInterval = 8

// yielder lets the program's goroutines run between the turns of an event loop that polls.
//
// Go's runtime looks at sockets only when a processor has no goroutine to run, or every 10 ms. After
// Gosched, it has one. So the loop sometimes waits for a descriptor that it has made readable itself.
type yielder struct {
	file       *os.File // An eventfd. The runtime gets an event for each write, so it is never read.
	descriptor syscall.RawConn
	wake       func(uintptr) bool // The method wakeOnce, which would be allocated for each use.
	hasWritten bool
	emptyTurns uint
}

func newYielder() (*yielder, error) {
	fd, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if errno != 0 {
		return nil, os.NewSyscallError("eventfd2", errno)
	}
	y := &yielder{file: os.NewFile(fd, "hawser-yield")}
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
	y.emptyTurns++
	if hadRecords {
		y.emptyTurns = 0
	}
	y.hasWritten = false
	// The first empty turn often only sends what the last records have caused.
	if y.emptyTurns%socketsInterval != 2 || y.descriptor.Read(y.wake) != nil {
		runtime.Gosched()
	}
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
