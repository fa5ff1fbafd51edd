//! What the member programs in Rust need from their process: its variables and its allocator.

use std::env;

const ADMIN_PORT_OFFSET: u16 = 100;

/// Returns the names and the values of the options for the member with this address
/// (tests/situations/member.h).
pub fn hawser_options(address: &str) -> Vec<(String, String)> {
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    let port = port.expect("the address of the member has a port");
    let mut options = vec![
        ("admin_address", format!("127.0.0.1:{}", port + ADMIN_PORT_OFFSET)),
        ("cluster_id", "situations".into()),
        ("compression", env::var("MEMBER_COMPRESSION").unwrap_or("off".into())),
    ];
    options.extend(env::var("MEMBER_FAST_ELECTION").map(|value| ("fast_election", value)));
    match env::var("MEMBER_TLS") {
        Ok(directory) => options.extend([
            ("tls_ca_file", format!("{directory}/ca.pem")),
            ("tls_certificate_file", format!("{directory}/cert.pem")),
            ("tls_key_file", format!("{directory}/key.pem")),
        ]),
        Err(_) => options.push(("allow_insecure_network", "true".into())),
    }
    let further = env::var("MEMBER_OPTIONS").unwrap_or_default();
    let pairs = further.split_whitespace().filter_map(|pair| pair.split_once('='));
    options.extend(pairs.map(|(name, value)| (name, value.into())));
    options.into_iter().map(|(name, value)| (name.into(), value)).collect()
}

/// Returns free memory to the kernel, so that the driver sees what is in use.
pub fn free_unused_memory() {
    extern "C" {
        fn malloc_trim(pad: usize) -> i32;
    }
    // SAFETY: glibc's function accepts any number, on any thread.
    unsafe { malloc_trim(0) };
}
