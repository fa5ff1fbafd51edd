//! The options of a node.

use crate::certificates::PemFiles;
use crate::connection::Dialer;
use crate::{Certificates, Error, ErrorKind};
use std::ffi::CString;
use std::path::Path;
use std::time::Duration;

/// The options of a node. [`crate::Node::new`] checks them.
///
/// Each option of docs/reference/options.md has a method, except for those of the section Tuning, which
/// [`Options::set`] sets. Durations are rounded up to the unit of their option.
///
/// ```
/// let options = hawser::Options::new(1, "orders")
///     .listen_address("127.0.0.1:7001")
///     .compression(hawser::Compression::Auto)
///     .peer_silent(std::time::Duration::from_secs(3));
/// assert_eq!(options.get("peer_silent_ms"), Some("3000"));
/// ```
#[derive(Clone, Debug)]
pub struct Options {
    /// A line `name=value` for each option.
    text: String,
    /// Describes the first value that cannot be passed to `hawser_create`.
    problem: Option<String>,
    certificates: Option<Certificates>,
    pub(crate) dialer: Option<Dialer>,
}

impl Options {
    /// Returns the options for a node, whose id is unique in the cluster and not 0. Received snapshots
    /// are files in `snapshot_directory`, which is the directory for temporary files unless it is set.
    #[must_use]
    pub fn new(node_id: u64, cluster: &str) -> Self {
        // Only a node with the option content_endpoints accepts calls with content.
        Options {
            text: "log_records=true\ncontent_endpoints=".into(),
            problem: None,
            certificates: None,
            dialer: None,
        }
        .set("node_id", &node_id.to_string())
        .set("cluster_id", cluster)
        .set("snapshot_directory", &std::env::temp_dir().to_string_lossy())
    }

    /// Sets an option by its name in docs/reference/options.md. A line break inside the name or the value
    /// makes [`crate::Node::new`] fail.
    #[must_use]
    pub fn set(mut self, name: &str, value: &str) -> Self {
        let line = format!("{name}={value}");
        let line = line.trim_ascii();
        if line.contains(['\r', '\n']) {
            return self.refuse(name, "contains a line break");
        }
        self.text.push('\n');
        self.text.push_str(line);
        self
    }

    /// Turns on TLS with certificates from memory, instead of the TLS files. Nothing is written to a disk.
    /// The library reads them through `/proc`, which must be mounted. Its log calls them by the options for the files.
    #[must_use]
    pub fn certificates(mut self, certificates: Certificates) -> Self {
        self.certificates = Some(certificates);
        self
    }

    /// Returns the last value to which an option was set.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        let mut options = self.text.lines().filter_map(|line| line.split_once('='));
        options.rfind(|(each, _)| each.trim() == name).map(|(_, value)| value.trim())
    }

    pub(crate) fn set_path(self, name: &str, path: &Path) -> Self {
        match path.to_str() {
            Some(path) => self.set(name, path),
            None => self.refuse(name, "is not UTF-8"),
        }
    }

    pub(crate) fn set_duration(self, name: &str, value: Duration, unit: Duration) -> Self {
        self.set(name, &value.as_nanos().div_ceil(unit.as_nanos()).to_string())
    }

    pub(crate) fn set_list(self, name: &str, items: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let items: Vec<String> = items.into_iter().map(|item| item.as_ref().into()).collect();
        if items.iter().any(|item| item.contains(',')) {
            return self.refuse(name, "has an item with a comma");
        }
        self.set(name, &items.join(","))
    }

    pub(crate) fn set_identities(
        self,
        name: &str,
        nodes: impl IntoIterator<Item = (impl AsRef<str>, u64)>,
    ) -> Self {
        self.set_list(name, nodes.into_iter().map(|(identity, node)| format!("{}:{node}", identity.as_ref())))
    }

    fn refuse(mut self, name: &str, problem: &str) -> Self {
        self.problem.get_or_insert_with(|| format!("the option {name:?} {problem}"));
        self
    }

    /// Returns the options as `hawser_create` expects them, and the files that must outlive the node.
    pub(crate) fn open(&self) -> Result<(CString, Option<PemFiles>), Error> {
        let mut options = self.clone();
        // A port of the node would bypass the checks that the program makes for its connections.
        if self.dialer.is_some() && self.get("listen_address").is_none() {
            options = options.set("listen_address", "none");
        }
        let files = self.certificates.as_ref().map(PemFiles::open).transpose()?;
        let paths = files.iter().flat_map(PemFiles::paths);
        for (name, path) in ["tls_certificate_file", "tls_key_file", "tls_ca_file"].into_iter().zip(paths) {
            options = options.set(name, &path);
        }
        Ok((options.to_c()?, files))
    }

    fn to_c(&self) -> Result<CString, Error> {
        if let Some(problem) = &self.problem {
            return Err(Error::new(ErrorKind::Options, problem));
        }
        CString::new(self.text.as_str()).map_err(|_| Error::new(ErrorKind::Options, "an option contains a 0"))
    }
}
