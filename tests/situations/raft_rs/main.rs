//! The member program for raft-rs. See docs/internals/situations.md.
//!
//! It is a node of examples/many_groups with one group. The files in `server` are links to those of the
//! example, except for the state machine and the connection with clients.

mod control;
#[path = "../openraft/entries.rs"]
mod entries;
#[path = "../openraft/environment.rs"]
mod environment;
#[path = "../../../examples/many_groups/src/network/mod.rs"]
mod network;
#[allow(dead_code)] // The requests do not travel as frames here.
#[path = "../../../examples/many_groups/src/protocol.rs"]
mod protocol;
mod server;
mod state;

use std::env;
use std::path::Path;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The example's election timeout is 10 to 20 ticks.
const ELECTION_TICKS_MIN: u64 = 10;
const TICK_MS: u64 = 60;

extern "C" fn exit_at_once(_signal: libc::c_int) {
    // SAFETY: a signal handler may call this function.
    unsafe { libc::_exit(0) }
}

fn main() -> Result<()> {
    let arguments = Vec::from_iter(env::args().skip(1));
    let [transport, id, address, directory, mode, members @ ..] = &arguments[..] else {
        return Err("usage: member hawser|own ID ADDRESS DIRECTORY MODE ID=ADDRESS...".into());
    };
    // SAFETY: the handler only ends the process. The example has no orderly shutdown.
    unsafe { libc::signal(libc::SIGTERM, exit_at_once as *const () as libc::sighandler_t) };
    let mut voters = 0;
    if mode == "found" {
        for (id, _) in members.iter().filter_map(|member| member.split_once('=')) {
            voters |= 1 << id.parse::<u64>()?;
        }
    }
    let election_ms = env::var("MEMBER_ELECTION_MS").ok().map(|ms| ms.parse::<u64>()).transpose()?;
    std::thread::spawn(move || control::serve_stdin(voters));
    server::run(&server::Options {
        id: id.parse()?,
        nodes: env::var("MEMBER_NODES")?.split(',').map(str::parse).collect::<std::result::Result<_, _>>()?,
        network: if transport == "hawser" { network::Kind::Hawser } else { network::Kind::Grpc },
        wal: Some(Path::new(directory).join("wal")),
        tick_ms: election_ms.map_or(TICK_MS, |ms| ms / ELECTION_TICKS_MIN),
        settings: environment::hawser_options(address),
    })
}
