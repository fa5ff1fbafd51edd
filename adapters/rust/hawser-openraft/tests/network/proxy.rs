//! A TCP proxy that delays the bytes of a direction for as long as a test holds its lock.

use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

pub struct Proxy {
    pub address: String,
    pub requests: Arc<Mutex<()>>,
    pub responses: Arc<Mutex<()>>,
}

impl Proxy {
    pub async fn to(target: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let proxy = Proxy { address, requests: Arc::default(), responses: Arc::default() };
        let (requests, responses) = (proxy.requests.clone(), proxy.responses.clone());
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let Ok(server) = TcpStream::connect(&target).await else { continue };
                let (from_client, to_client) = client.into_split();
                let (from_server, to_server) = server.into_split();
                tokio::spawn(copy(from_client, to_server, requests.clone()));
                tokio::spawn(copy(from_server, to_client, responses.clone()));
            }
        });
        proxy
    }
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, gate: Arc<Mutex<()>>) {
    let mut buffer = [0; 4096];
    while let Ok(bytes @ 1..) = from.read(&mut buffer).await {
        let _open = gate.lock().await;
        if to.write_all(&buffer[..bytes]).await.is_err() {
            return;
        }
    }
}
