package hawser

// copyStepBytes is the most that copyInSteps copies without a point of preemption.
const copyStepBytes = 4 << 20

// copyInSteps copies all of from. Go cannot preempt the built-in copy, so the garbage collector, and
// with it all other goroutines, would wait until the end of a large one.
func copyInSteps(to, from []byte) {
	for len(from) > copyStepBytes {
		copyStep(to, from[:copyStepBytes])
		to, from = to[copyStepBytes:], from[copyStepBytes:]
	}
	copy(to, from)
}

// copyStep is not inlined, because the beginning of a function is a point of preemption. Unlike
// runtime.Gosched, it lets other goroutines run only if the runtime asks for that.
//
//go:noinline
func copyStep(to, from []byte) { copy(to, from) }
