//! Relays through which nodes reach each other, so that their paths can be cut without privileges.

use crate::Result;
use std::net::SocketAddr;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

/// The relays end when they are dropped.
pub struct Relays {
    /// The address of the relay to each node, beginning with node 1.
    pub addresses: Vec<SocketAddr>,
    is_cut: watch::Sender<bool>,
    _runtime: Runtime,
}

impl Relays {
    pub fn new(nodes: &[SocketAddr]) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (is_cut, mut addresses) = (watch::Sender::new(false), Vec::new());
        for &node in nodes {
            let listener = runtime.block_on(TcpListener::bind((node.ip(), 0)))?;
            addresses.push(listener.local_addr()?);
            let is_cut = is_cut.subscribe();
            runtime.spawn(async move {
                while let Ok((client, _)) = listener.accept().await {
                    tokio::spawn(forward(client, node, is_cut.clone()));
                }
            });
        }
        Ok(Relays { addresses, is_cut, _runtime: runtime })
    }

    /// Stops forwarding, and keeps the connections open.
    pub fn cut(&self) {
        self.is_cut.send_replace(true);
    }
}

async fn forward(mut client: TcpStream, node: SocketAddr, mut is_cut: watch::Receiver<bool>) -> Result<()> {
    let mut server = TcpStream::connect(node).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::select! {
        biased;
        _ = is_cut.wait_for(|is_cut| *is_cut) => {}
        copied = tokio::io::copy_bidirectional(&mut client, &mut server) => return Ok(copied.map(drop)?),
    }
    std::future::pending().await
}
