//! The follower that sweep_program.cc describes, on tokio.

use hawser::{Handler, Message, Node, Options};
use std::{env, error::Error, io, process, thread};
use tokio::sync::mpsc;

/// The kind of a response to an append.
const MSG_APP_RESP: u32 = 4;

/// Passes appends on. As in a Raft, a task other than that of the event loop responds.
struct Appends(mpsc::UnboundedSender<Message>);

impl Handler for Appends {
    fn message(&self, _from: u64, _group: u64, message: Message) {
        self.0.send(message).expect("the task that responds has ended");
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut options = Options::new(2, "card");
    for argument in env::args().skip(1) {
        let (name, value) = argument.split_once('=').ok_or("an argument is not name=value")?;
        options = options.set(name, value);
    }
    let (sender, mut appends) = mpsc::unbounded_channel();
    let node = Node::new(&options, Appends(sender))?;
    node.set_peer(1, "")?;
    println!("{}", node.address());
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        process::exit(0);
    });
    while let Some(append) = appends.recv().await {
        let index = append.index + 1;
        node.try_send(1, 0, &Message { kind: MSG_APP_RESP, to: 1, from: 2, index, ..Default::default() })?;
    }
    Ok(())
}
