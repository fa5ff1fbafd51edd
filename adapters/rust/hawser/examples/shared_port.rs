//! Two nodes talk over the ports of their program, which has another protocol there as well.

use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

struct Echo;
impl hawser::Handler for Echo {
    fn call(&self, request: hawser::Request) {
        let response = request.data.clone();
        request.respond(&response);
    }
}

type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Both sides set `TCP_NODELAY`, because the node cannot set it below a layer such as HTTP.
async fn dial(address: String) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn handle(node: hawser::Node, mut stream: TcpStream) -> Outcome<()> {
    stream.set_nodelay(true)?;
    let mut first = [0; 3];
    stream.peek(&mut first).await?;
    match &first {
        b"PRI" => node.accept(stream)?,
        _ => stream.write_all(b"the program's own protocol\n").await?,
    }
    Ok(())
}

/// Returns a node, and the address of its program.
async fn start(id: u64) -> Outcome<(hawser::Node, String)> {
    let options = hawser::Options::new(id, "orders").endpoints(["echo"]).dialer(dial);
    let node = hawser::Node::new(&options, Echo)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (address, accepting) = (format!("app://{}", listener.local_addr()?), node.clone());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(handle(accepting.clone(), stream));
        }
    });
    Ok((node, address))
}

#[tokio::main]
async fn main() -> Outcome<()> {
    let ((one, address_of_one), (two, address_of_two)) = (start(1).await?, start(2).await?);
    one.set_peer(2, &address_of_two)?;
    two.set_peer(1, &address_of_one)?;
    let response = one.call(2, "echo", b"hello", hawser::Lane::Normal, Duration::from_secs(30)).await?;
    println!("node 2 responds {}", String::from_utf8_lossy(&response));
    Ok(())
}
