//! Starts clusters of nodes on this machine, and is their client.

pub mod bench;
mod client;
mod cluster;
mod connection;
mod operations;
mod relays;
pub mod tour;
