//! Links an installed Hawser.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

const SHARED_LIBRARY: &str = "libhawser_c.so";

/// Links an installation that is at least as recent as this crate. Returns the reason if there is none.
pub fn link() -> Result<(), String> {
    let version = env!("CARGO_PKG_VERSION");
    let probe = |package| crate::pkg_config().atleast_version(version).probe(package);
    probe("hawser-c").map_err(|_| format!("pkg-config finds no Hawser {version} or later"))?;
    let libdir = pkg_config::get_variable("hawser-c", "libdir").map_err(|error| error.to_string())?;
    if is_found_by_loader(&Path::new(&libdir).join(SHARED_LIBRARY)) {
        println!("cargo:rustc-link-search=native={libdir}");
        println!("cargo:rustc-link-lib=dylib=hawser_c");
        return Ok(());
    }
    // Cargo does not let a dependency add a directory to the search path of a program.
    let package = probe("hawser-c-static").map_err(|_| {
        format!("The Hawser in {libdir} is not in the loader's search path and cannot be linked statically")
    })?;
    for archive in &package.link_files {
        println!("cargo:rerun-if-changed={}", archive.display());
    }
    crate::link_statically(&package);
    Ok(())
}

/// Returns true if `library` is in a directory of LD_LIBRARY_PATH or in the cache of ldconfig.
fn is_found_by_loader(library: &Path) -> bool {
    println!("cargo:rerun-if-env-changed=LD_LIBRARY_PATH");
    let Ok(library) = library.canonicalize() else { return false };
    let directories = env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
    let in_path = env::split_paths(&directories).map(|directory| directory.join(SHARED_LIBRARY));
    in_path.chain(cached_libraries()).any(|path| path.canonicalize().is_ok_and(|path| path == library))
}

/// Returns the files of Hawser's C interface that ldconfig knows.
fn cached_libraries() -> Vec<PathBuf> {
    let Ok(output) = Command::new("/sbin/ldconfig").arg("-p").output() else { return Vec::new() };
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter(|line| line.contains(SHARED_LIBRARY))
        .filter_map(|line| Some(PathBuf::from(line.split_once(" => ")?.1)))
        .collect()
}
