package hawser

import (
	"testing"
	"time"
)

func TestSocketsAreServedEvenIfEachTurnHasRecords(t *testing.T) {
	for hasRecords, want := range map[bool]int{false: 100, true: 10} {
		var y yielder
		looks := 0
		for now := time.Microsecond; now <= time.Millisecond; now += time.Microsecond {
			if y.isLookDue(now, now, hasRecords) {
				looks++
			}
		}
		if looks != want {
			t.Errorf("records %v: %d looks in a millisecond, want %d", hasRecords, looks, want)
		}
	}
}

func TestLoopDoesNotWaitBehindBusyGoroutines(t *testing.T) {
	var y yielder
	if y.isLookDue(time.Second, time.Second+20*time.Microsecond, false) {
		t.Error("a look follows a Gosched in which other goroutines have run")
	}
}

func TestEachLookReturnsThroughTheRuntimesPoller(t *testing.T) {
	y, err := newYielder()
	if err != nil {
		t.Fatal(err)
	}
	defer y.close()
	if err = y.file.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	calls := 0
	y.wake = func(fd uintptr) bool {
		calls++
		return y.wakeOnce(fd)
	}
	for i := 0; i < 100; i++ {
		y.look()
	}
	if calls != 200 {
		t.Errorf("%d calls for 100 looks, want one before and one after each wait", calls)
	}
}
