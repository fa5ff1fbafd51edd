//! openraft 0.10, and with the feature `alpha` 0.10.0-alpha.37.

mod client;
#[cfg(feature = "alpha")]
mod clones;
mod handover;
mod pipeline;
mod replica;
mod settings;
mod source;
mod start;
mod voter;

// Last, so that `cargo doc` shows these functions last.
mod compat_restore;
mod deprecated;
