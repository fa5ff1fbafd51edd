//! The settings of openraft and Hawser, which depend on the variables in tests/situations/member.h.

use crate::environment::hawser_options;
use crate::store::Log;
use crate::Result;
use openraft::{Config, SnapshotPolicy};
use std::env;

/// Returns the number in a variable of the environment.
pub fn number_in(variable: &str) -> Option<u64> {
    env::var(variable).ok()?.parse().ok()
}

pub fn config(log: Log) -> Config {
    let usual = Config {
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        #[cfg(not(feature = "v0_9"))]
        enable_pre_vote: (!log.is_measured() || env::var("MEMBER_FAST_ELECTION").is_ok()).then_some(true),
        ..Default::default()
    };
    if let Some(ms) = number_in("MEMBER_ELECTION_MS").filter(|_| log != Log::Unsynced) {
        // The proportions of the defaults. The heartbeat interval also limits the time of an append.
        return Config {
            heartbeat_interval: ms / 3,
            election_timeout_min: ms,
            election_timeout_max: 2 * ms,
            ..usual
        };
    }
    if log.is_measured() {
        return usual;
    }
    if log == Log::Durable {
        // The longest lease that the default of peer_suspect_ms permits. A follower waits for the lease and
        // an election timeout, so about a second, as in the other Rafts.
        return Config {
            heartbeat_interval: 100,
            election_timeout_min: 400,
            election_timeout_max: 500,
            ..usual
        };
    }
    // The default timeouts of openraft, 150 to 300 ms, are too short for a busy machine.
    let ms = number_in("MEMBER_ELECTION_MS").unwrap_or(1000);
    Config {
        heartbeat_interval: 200,
        election_timeout_min: ms,
        election_timeout_max: ms * 3 / 2,
        // The log does not store the commit index, so a leader that resumes its term could read old data.
        #[cfg(not(feature = "v0_9"))]
        enable_leader_restore: Some(false),
        ..usual
    }
}

pub fn listen_address(address: &str) -> String {
    env::var("MEMBER_LISTEN").unwrap_or(address.into())
}

pub fn options(id: u64, address: &str, log: Log) -> Result<hawser::Options> {
    let mut options = hawser::Options::new(id, "situations").set("listen_address", &listen_address(address));
    if env::var("MEMBER_FAST_ELECTION").is_ok() && log == Log::Unsynced {
        let suspect_ms = config(log).election_timeout_max * 6 / 5;
        options = options.set("peer_suspect_ms", &suspect_ms.to_string());
    }
    Ok(hawser_options(address).iter().fold(options, |options, (name, value)| options.set(name, value)))
}
