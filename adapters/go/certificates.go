package hawser

// #define _GNU_SOURCE
// #include <sys/mman.h>
import "C"

import (
	"fmt"
	"os"
	"sync"
	"syscall"
)

// Certificates has the contents of the options tls_certificate_file, tls_key_file and tls_ca_file.
type Certificates struct {
	Certificate []byte // PEM: the certificate of this node, and intermediate certificates.
	Key         []byte // PEM.
	CA          []byte // PEM: the CA that signs the certificates of all nodes.
}

// pemOptions are the names in Options.More for the fields of Certificates. The options of the library
// have the suffix "_file".
var pemOptions = [3]string{"tls_certificate", "tls_key", "tls_ca"}

func (c Certificates) parts() [3][]byte { return [3][]byte{c.Certificate, c.Key, c.CA} }

// WithCertificates turns on TLS with certificates from memory, instead of the TLS files. Nothing is
// written to a disk. More contains the key afterwards, so do not log it.
//
// The library reads the certificates through /proc, which must be mounted. Its errors name the
// options for the files.
func (o Options) WithCertificates(c Certificates) Options {
	for i, pem := range c.parts() {
		o = o.with(pemOptions[i], string(pem))
	}
	return o
}

// SetCertificates replaces the certificates of a node that was created with Options.WithCertificates.
// The node treats them like changed files: it uses them after two periods of tls_reload_ms, or logs why
// it keeps the previous ones.
func (n *Node) SetCertificates(c Certificates) error { return n.pemFiles.replace(c) }

// pemFiles are the files from which the library reads certificates that come from memory. They have
// paths, but are in no directory.
type pemFiles struct {
	mu    sync.Mutex
	files map[string]*os.File // By the names in pemOptions.
}

// open creates a file for each certificate in options, and returns options that have the paths instead.
func (p *pemFiles) open(options Options) (Options, error) {
	p.files = map[string]*os.File{}
	for _, name := range pemOptions {
		pem, isSet := options.More[name]
		if !isSet {
			continue
		}
		file, err := newPEMFile([]byte(pem))
		if err != nil {
			return options, err
		}
		p.files[name] = file
		options = options.with(name+"_file", fmt.Sprint("/proc/self/fd/", file.Fd()))
		delete(options.More, name)
	}
	return options, nil
}

// replace changes each file in one step, so that the library never reads a part of it.
func (p *pemFiles) replace(c Certificates) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files == nil {
		return ErrStopped
	}
	if len(p.files) < len(pemOptions) {
		return setupErrorf(ErrOptions, "the node was not created with Options.WithCertificates")
	}
	var next [len(pemOptions)]*os.File
	for i, pem := range c.parts() {
		file, err := newPEMFile(pem)
		if err != nil {
			return err
		}
		defer file.Close()
		next[i] = file
	}
	for i, name := range pemOptions {
		if err := syscall.Dup3(int(next[i].Fd()), int(p.files[name].Fd()), syscall.O_CLOEXEC); err != nil {
			return fmt.Errorf("hawser: replacing a certificate: %w", err)
		}
	}
	return nil
}

// close frees the files. The library must not read them any more.
func (p *pemFiles) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, file := range p.files {
		file.Close()
	}
	p.files = nil
}

func newPEMFile(pem []byte) (*os.File, error) {
	name := [...]C.char{'p', 'e', 'm', 0}
	descriptor, err := C.memfd_create(&name[0], C.MFD_CLOEXEC)
	if descriptor < 0 {
		return nil, fmt.Errorf("hawser: creating a file in memory: %w", err)
	}
	file := os.NewFile(uintptr(descriptor), "a file in memory")
	if err = file.Chmod(0o600); err == nil {
		_, err = file.Write(pem)
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("hawser: %w", err)
	}
	return file, nil
}
