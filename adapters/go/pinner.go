//go:build go1.22

package hawser

import "runtime"

// pinner keeps memory at its address while the library reads it.
type pinner = runtime.Pinner
