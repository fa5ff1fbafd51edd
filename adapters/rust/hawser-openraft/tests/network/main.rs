//! The tests are one program, because each program with a Raft is slow to compile.

mod admission;
mod appends;
mod cluster;
mod drains;
mod elections;
mod encoding;
mod groups;
mod large_entries;
mod leases;
mod process;
mod programs;
mod proxy;
mod random_groups;
mod stalls;
mod types;
