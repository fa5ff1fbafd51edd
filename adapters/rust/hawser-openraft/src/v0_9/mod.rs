//! openraft 0.9.

mod client;
mod receiver;
mod replica;
mod start;
