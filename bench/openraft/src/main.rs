//! Compares openraft over Hawser with openraft over tonic, as it is usually written and with appends that
//! are paced like Hawser's. Builds the member program of docs/situations.md, and runs the contests of rates
//! with it.
//!
//!     openraft-bench [ROUNDS [CONTEST]]

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn run(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        return Err(format!("{command:?}: {}", output.status).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Builds the member beside this program, with the same profile.
fn build_member(cargo: &str, driver: &Path, member: &Path) -> Result<String> {
    let mut build = Command::new(cargo);
    build.current_dir(driver.join("openraft")).args(["build", "--bin=openraft-member"]);
    build.arg("--target-dir").arg(member.ancestors().nth(2).ok_or("no target directory")?);
    run(build.args((!cfg!(debug_assertions)).then_some("--release")))
}

fn main() -> Result<()> {
    // Cargo sets the variable while it runs this program, and so can the caller of a moved program.
    let package = env::var("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into());
    let mut parents = Path::new(&package).ancestors();
    let driver = parents
        .find_map(|parent| Some(parent.join("tests/situations")).filter(|path| path.is_dir()))
        .ok_or("tests/situations is missing")?;
    let member = env::current_exe()?.with_file_name("openraft-member");
    // `cargo run` sets this variable.
    if let Ok(cargo) = env::var("CARGO") {
        build_member(&cargo, &driver, &member)?;
    }
    let prefix = run(Command::new("pkg-config").args(["--variable=prefix", "hawser-c"]))?;
    let mut compare = Command::new(driver.join("compare.py"));
    compare.args(["openraft", prefix.trim()]).arg(member).stdout(Stdio::inherit());
    compare.arg(format!("*{}*", env::args().nth(2).unwrap_or_default()));
    compare.arg(format!("--rounds={}", env::args().nth(1).unwrap_or("7".into())));
    run(compare.args(["--without=compression", "--without=heartbeats*"])).map(drop)
}
