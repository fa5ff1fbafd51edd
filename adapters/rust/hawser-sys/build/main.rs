//! Links the first of these: an installed shared library that the program will find when it starts, the
//! installed static libraries, or static libraries that CMake builds from the sources.

mod installed;
mod sources;

use std::process::ExitCode;

/// Links the archives and the system's libraries of a package `hawser-c-static`.
fn link_statically(package: &pkg_config::Library) {
    for archive in &package.link_files {
        let name = archive.file_stem().and_then(|stem| stem.to_str()?.strip_prefix("lib"));
        if let (Some(directory), Some(name)) = (archive.parent(), name) {
            println!("cargo:rustc-link-search=native={}", directory.display());
            println!("cargo:rustc-link-lib=static:-bundle={name}");
        }
    }
    for directory in &package.link_paths {
        println!("cargo:rustc-link-search=native={}", directory.display());
    }
    for name in &package.libs {
        println!("cargo:rustc-link-lib={name}");
    }
}

/// Returns a configuration of pkg-config that links nothing by itself.
fn pkg_config() -> pkg_config::Config {
    let mut config = pkg_config::Config::new();
    config.cargo_metadata(false).print_system_libs(false);
    config
}

fn main() -> ExitCode {
    // docs.rs links no programs.
    if std::env::var_os("DOCS_RS").is_some() {
        return ExitCode::SUCCESS;
    }
    let Err(not_installed) = installed::link() else { return ExitCode::SUCCESS };
    let Err(not_built) = sources::build_and_link() else { return ExitCode::SUCCESS };
    eprintln!("{not_installed}, and Hawser cannot be built from its sources:\n{not_built}");
    ExitCode::FAILURE
}
