//go:build hawser_static

package hawser

// The two ways to link have a file each, because Go's build cache does not notice that a build tag
// has chosen another package of pkg-config in the same file.

// #cgo pkg-config: hawser-c-static
import "C"
