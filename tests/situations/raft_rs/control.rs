//! Executes the requests of the driver.

use crate::protocol::{Request, Response, NODE_MAX};
use crate::state::{BALLAST_MIB, ENTRY_BYTES, HISTORY, MS_PER_ENTRY, SUBMIT};
use crate::{environment, Result};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(10);
/// A write gets one more second for each this many bytes of an entry.
const BYTES_PER_S_MIN: usize = 4 << 20;

/// Creates the replica unless the log has it, and responds to requests. Ends the process when stdin ends.
pub fn serve_stdin(voters: u64) {
    SUBMIT.wait()(Request::Create { voters }, mpsc::channel().0);
    for line in std::io::stdin().lines().map_while(|line| line.ok()) {
        std::thread::spawn(move || respond(&line));
    }
    std::process::exit(0);
}

fn respond(line: &str) {
    let words = Vec::from_iter(line.split(' '));
    let response = match execute(&words[1..]) {
        Ok(Some(values)) => values.iter().fold("ok".to_string(), |text, value| text + &format!(" {value}")),
        Ok(None) => "unsupported".into(),
        Err(error) => format!("error {:?}", error.to_string()),
    };
    println!("{} {response}", words[0]);
}

/// Returns the numbers of the response, or None if the example cannot do what is requested.
fn execute(words: &[&str]) -> Result<Option<Vec<u64>>> {
    match *words {
        ["status"] => return status().map(Some),
        ["history"] => return Ok(Some(HISTORY.lock().unwrap().clone())),
        ["trim"] => {
            environment::free_unused_memory();
            return Ok(Some(vec![0]));
        }
        ["write", first, count, bytes, clients] => {
            write(first.parse()?, count.parse()?, bytes.parse()?, clients.parse()?)?
        }
        ["add", id, _address] => {
            complete([Request::AddLearner(id.parse()?), Request::Promote(id.parse()?)], 1, PATIENCE)?
        }
        ["remove", id] => complete([Request::Remove(id.parse()?)], 1, PATIENCE)?,
        // The example shortens its log all the time, and makes a snapshot when a follower needs one.
        ["snapshot", ballast_mib] => BALLAST_MIB.store(ballast_mib.parse()?, Relaxed),
        ["disk", ms] => MS_PER_ENTRY.store(ms.parse()?, Relaxed),
        _ => return Ok(None),
    }
    Ok(Some(vec![]))
}

/// The example does not report its term.
fn status() -> Result<Vec<u64>> {
    let (sender, response) = mpsc::channel();
    // Only the leader confirms the removal of a node that is no member.
    SUBMIT.wait()(Request::Remove(NODE_MAX), sender);
    let leads = matches!(response.recv_timeout(PATIENCE)?, Response::Done(_));
    Ok(vec![leads.into(), 0, HISTORY.lock().unwrap().len() as u64])
}

fn write(first: u64, count: u64, bytes: usize, clients: usize) -> Result<()> {
    let request = |number| {
        ENTRY_BYTES.lock().unwrap().insert(number, bytes);
        Request::Write(number)
    };
    let patience = PATIENCE + Duration::from_secs((bytes / BYTES_PER_S_MIN) as u64);
    complete((first..first + count).map(request), clients, patience)
}

/// Makes the requests, `clients` at a time. Fails unless each of them is done.
fn complete(requests: impl IntoIterator<Item = Request>, clients: usize, patience: Duration) -> Result<()> {
    let (sender, responses) = mpsc::channel();
    let await_one = || match responses.recv_timeout(patience)? {
        Response::Done(_) => Result::Ok(()),
        other => Err(format!("{other:?}").into()),
    };
    let mut open = 0;
    for request in requests {
        if open == clients {
            await_one()?;
            open -= 1;
        }
        SUBMIT.wait()(request, sender.clone());
        open += 1;
    }
    (0..open).try_for_each(|_| await_one())
}
