//! Certificates that come from memory.

use crate::{Error, ErrorKind};
use std::fmt;
use std::fs::{File, Permissions};
use std::io::{self, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::PermissionsExt;
use std::sync::Mutex;

/// The contents of the options `tls_certificate_file`, `tls_key_file` and `tls_ca_file`.
#[derive(Clone)]
pub struct Certificates([Vec<u8>; 3]);

impl Certificates {
    /// Takes the certificate of this node with its intermediate certificates, its key, and the CA that
    /// signs the certificates of all nodes, each as PEM.
    #[must_use]
    pub fn from_pem(
        certificate: impl Into<Vec<u8>>,
        key: impl Into<Vec<u8>>,
        ca: impl Into<Vec<u8>>,
    ) -> Self {
        Certificates([certificate.into(), key.into(), ca.into()])
    }

    fn to_files(&self) -> Result<[File; 3], Error> {
        let [certificate, key, ca] = self.0.each_ref().map(|pem| {
            memory_file(pem).map_err(|error| system_error("cannot create a file in memory", &error))
        });
        Ok([certificate?, key?, ca?])
    }
}

impl fmt::Debug for Certificates {
    // The key must not appear in a log.
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Certificates").finish_non_exhaustive()
    }
}

/// The files from which Hawser reads [`Certificates`]. They have paths, but are in no directory.
pub(crate) struct PemFiles(Mutex<[File; 3]>);

impl PemFiles {
    pub(crate) fn open(certificates: &Certificates) -> Result<Self, Error> {
        Ok(PemFiles(Mutex::new(certificates.to_files()?)))
    }

    /// Returns the paths of the certificate, the key and the CA.
    pub(crate) fn paths(&self) -> [String; 3] {
        self.0.lock().unwrap().each_ref().map(|file| format!("/proc/self/fd/{}", file.as_raw_fd()))
    }

    /// Returns an error of the library without the options for files, which the program has not set.
    pub(crate) fn reword(error: &Error) -> Error {
        let text = error
            .to_string()
            .replace("tls_certificate_file", "the certificate of Options::certificates")
            .replace("tls_key_file", "the key of Options::certificates")
            .replace("tls_ca_file", "the CA of Options::certificates");
        Error::new(error.kind(), text)
    }

    /// Changes each file in one step, so that Hawser never reads a part of it.
    pub(crate) fn replace(&self, certificates: &Certificates) -> Result<(), Error> {
        let next = certificates.to_files()?;
        for (file, next) in self.0.lock().unwrap().iter().zip(&next) {
            // SAFETY: both descriptors are open, and the second one stays open.
            if unsafe { libc::dup3(next.as_raw_fd(), file.as_raw_fd(), libc::O_CLOEXEC) } < 0 {
                return Err(system_error("cannot replace a certificate", &io::Error::last_os_error()));
            }
        }
        Ok(())
    }
}

fn memory_file(content: &[u8]) -> io::Result<File> {
    // SAFETY: the name ends with a 0.
    let descriptor = unsafe { libc::memfd_create(c"pem".as_ptr(), libc::MFD_CLOEXEC) };
    if descriptor < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: nothing else owns the descriptor.
    let mut file = unsafe { File::from_raw_fd(descriptor) };
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(content)?;
    Ok(file)
}

fn system_error(what: &str, error: &io::Error) -> Error {
    Error::new(ErrorKind::System, format!("{what}: {error}"))
}
