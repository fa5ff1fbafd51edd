//! Builds Hawser with CMake from the source tree that contains this crate.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// What the libraries are built from, relative to the source tree.
const INPUTS: [&str; 8] =
    ["CMakeLists.txt", "adapters/c", "admin", "base", "codec", "raftpb", "tools/packaging", "transport"];

/// Builds the static libraries and links them. Returns what the user must do if that fails.
pub fn build_and_link() -> Result<(), String> {
    let tree = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    if !INPUTS.iter().all(|input| tree.join(input).exists()) {
        return Err("the crate was copied without them; install Hawser, or use its whole repository".into());
    }
    if variable("HOST") != variable("TARGET") && env::var_os("CMAKE_TOOLCHAIN_FILE").is_none() {
        return Err(format!("set CMAKE_TOOLCHAIN_FILE to build for {}", variable("TARGET")));
    }
    require_programs()?;
    for input in INPUTS {
        println!("cargo:rerun-if-changed={}", tree.join(input).display());
    }
    let build = PathBuf::from(variable("OUT_DIR")).join("build");
    configure(&tree, &build)?;
    let jobs = variable("NUM_JOBS");
    let targets = ["--target", "hawser_c", "hawser_pkg_config"];
    run(Command::new("cmake").arg("--build").arg(&build).args(["--parallel", &jobs]).args(targets))?;
    let file = build.join("lib/pkgconfig/hawser-c-static.pc");
    let package = crate::pkg_config().env_metadata(false).probe(&file.to_string_lossy());
    crate::link_statically(&package.map_err(|error| error.to_string())?);
    Ok(())
}

/// Returns a variable that Cargo sets for build scripts.
fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}

/// Checks the programs that CMake needs before it can report missing packages itself.
fn require_programs() -> Result<(), String> {
    // A variable that chooses another program makes the usual one unnecessary.
    let programs =
        [("cmake", "cmake", None), ("c++", "g++", Some("CXX")), ("make", "make", Some("CMAKE_GENERATOR"))];
    let missing: Vec<&str> = programs
        .into_iter()
        .filter(|(_, _, choice)| choice.and_then(env::var_os).is_none())
        .filter(|(program, _, _)| Command::new(program).arg("--version").output().is_err())
        .map(|(_, package, _)| package)
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!("Programs were not found. On Debian, run:\n apt install {}", missing.join(" ")))
}

/// Configures `build` so that it has the layout of an installation, which saves installing it.
fn configure(tree: &Path, build: &Path) -> Result<(), String> {
    let optimization = if variable("OPT_LEVEL") == "0" { "-O0" } else { "-O2" };
    let output = run(Command::new("cmake")
        .arg("-S")
        .arg(tree)
        .arg("-B")
        .arg(build)
        .args(["-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_INSTALL_LIBDIR=lib", "-DHAWSER_LIBRAFT=OFF"])
        .arg(format!("-DCMAKE_CXX_FLAGS_RELEASE={optimization} -DNDEBUG"))
        .arg(format!("-DCMAKE_ARCHIVE_OUTPUT_DIRECTORY={}/lib", build.display())))?;
    for line in
        output.lines().filter(|line| line.contains("building without") || line.contains("apt install"))
    {
        println!("cargo:warning={}", line.trim_start_matches("-- "));
    }
    Ok(())
}

/// Runs CMake. Returns its output, or its error messages if it fails.
fn run(command: &mut Command) -> Result<String, String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| format!("cmake: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
