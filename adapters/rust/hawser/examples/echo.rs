//! Node 1 calls node 2, which responds with the request.

use std::time::Duration;

struct MyRaft;
impl hawser::Handler for MyRaft {
    fn message(&self, from: u64, _group: u64, message: hawser::Message) {
        println!("node {from} is in term {}", message.term);
    }
    fn call(&self, request: hawser::Request) {
        let response = request.data.clone();
        request.respond(&response);
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = |id| hawser::Options::new(id, "orders").listen_address("127.0.0.1:0");
    let one = hawser::Node::new(&options(1), MyRaft)?;
    let two = hawser::Node::new(&options(2).endpoints(["echo"]), MyRaft)?;
    one.set_peer(2, &two.address())?;
    two.set_peer(1, &one.address())?;
    let response = one.call(2, "echo", b"hello", hawser::Lane::Normal, Duration::from_secs(30)).await?;
    println!("node 2 responds {}", String::from_utf8_lossy(&response));
    Ok(())
}
