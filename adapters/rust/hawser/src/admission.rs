//! Finds out whether the program of a peer accepts this node.
//!
//! A link carries requests in both directions, but a program checks its callers only when it accepts a connection.
//! The library does not report who has dialed a link, so this module makes a connection of its own.

use crate::connection::Dialer;
use std::collections::HashMap;
use std::io;
use std::sync::Mutex;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The first bytes of a client of HTTP/2, with empty settings. A node responds with its settings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const PROBE_LIMIT: Duration = Duration::from_secs(10);

/// The result of a probe, or None while it runs.
pub(crate) type Probe = watch::Receiver<Option<Result<(), String>>>;

#[derive(Default)]
struct Admission {
    /// Without `app://`.
    addresses: Vec<String>,
    /// The result of the last probe that has ended. It holds during the next one, so that no heartbeat waits.
    is_accepted: bool,
    /// False if the link can have been replaced since the last probe has begun.
    is_current: bool,
    probe: Option<Probe>,
}

/// The peers that only the program dials. Each node has one instance.
#[derive(Default)]
pub(crate) struct Admissions(Mutex<HashMap<u64, Admission>>);

impl Admissions {
    /// Sets the addresses of a peer, with commas between them.
    pub(crate) fn set_addresses(&self, peer: u64, list: &str) {
        let addresses =
            list.split(',').map(|address| address.trim().strip_prefix("app://").map(String::from));
        let mut peers = self.0.lock().unwrap();
        match addresses.collect() {
            Some(addresses) => peers.entry(peer).or_default().addresses = addresses,
            None => drop(peers.remove(&peer)),
        }
    }

    /// Notes that a peer has a new link.
    pub(crate) fn on_connected(&self, peer: u64) {
        if let Some(admission) = self.0.lock().unwrap().get_mut(&peer) {
            admission.is_current = false;
        }
    }

    /// Notes that the library dials `address`. A link can resume on another connection without any other event.
    pub(crate) fn on_dial(&self, address: &String) {
        for admission in self.0.lock().unwrap().values_mut() {
            admission.is_current &= !admission.addresses.contains(address);
        }
    }

    /// Starts a probe if one is due. Returns the probe for which a request to `peer` must wait.
    pub(crate) fn check(&self, peer: u64, dialer: &Dialer, runtime: &Handle) -> Option<Probe> {
        let mut peers = self.0.lock().unwrap();
        let admission = peers.get_mut(&peer)?;
        if let Some(ended) = admission.probe.take_if(|probe| probe.borrow().is_some()) {
            admission.is_accepted = *ended.borrow() == Some(Ok(()));
        }
        if admission.probe.is_none() && !(admission.is_accepted && admission.is_current) {
            let (result, probe) = watch::channel(None);
            let probing = probe_all(dialer.clone(), admission.addresses.clone());
            runtime.spawn(async move { result.send_replace(Some(probing.await)) });
            admission.probe = Some(probe);
            admission.is_current = true;
        }
        admission.probe.clone().filter(|_| !admission.is_accepted)
    }
}

/// Succeeds as soon as a node responds at one of the addresses.
async fn probe_all(dialer: Dialer, addresses: Vec<String>) -> Result<(), String> {
    let limited = |address| tokio::time::timeout(PROBE_LIMIT, probe(dialer.clone(), address));
    let mut probes = JoinSet::from_iter(addresses.into_iter().map(limited));
    let mut reason = "no response".to_string();
    while let Some(result) = probes.join_next().await {
        match result {
            Ok(Ok(Ok(()))) => return Ok(()),
            Ok(Ok(Err(error))) => reason = error.to_string(),
            _ => {}
        }
    }
    Err(reason)
}

async fn probe(Dialer(dial): Dialer, address: String) -> io::Result<()> {
    let mut stream = dial(address).await?.into_stream()?;
    stream.write_all(PREFACE).await?;
    stream.flush().await?;
    let mut header = [0; 9];
    stream.read_exact(&mut header).await?;
    // The first three bytes are the length of the frame.
    if !PREFACE.ends_with(&header[3..]) {
        return Err(io::Error::other("another protocol has responded"));
    }
    Ok(())
}
