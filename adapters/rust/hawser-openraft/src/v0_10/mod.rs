//! openraft 0.10.

mod client;
mod handover;
mod pipeline;
mod replica;
mod settings;
mod source;
mod start;
mod voter;
