//go:build !hawser_static

package hawser

// #cgo pkg-config: hawser-c
import "C"
