//! Runs the program with few groups. It checks each write itself, and each of its waits has a deadline.

use std::process::Command;

/// Returns the standard output of the program, or its standard error if it has failed.
fn run(arguments: &str) -> Result<String, String> {
    // The variable names a program that was moved after the build.
    let program = std::env::var_os("MANY_GROUPS").unwrap_or(env!("CARGO_BIN_EXE_many-groups").into());
    let output = Command::new(program).args(arguments.split(' ')).output().unwrap();
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stdout) + &text(&output.stderr))
    }
}

#[test]
fn groups_are_created_moved_and_deleted_and_survive_failures() {
    let output = run("tour --groups 24 --tick-ms 100").unwrap_or_else(|error| panic!("{error}"));
    assert!(output.contains("all groups sleep"), "{output}");
    assert!(output.contains("kill node 1 while no client writes: 18 groups have committed"), "{output}");
    assert!(output.contains("kill all nodes and restart them: 18 groups have committed"), "{output}");
    assert!(output.ends_with("and none was lost\n"), "{output}");
}

#[test]
fn benchmark_replaces_killed_frozen_and_cut_leaders_before_any_timer_ends() {
    let output = run("bench --groups 12 --tick-ms 500 --rounds 1 --seconds 1 --memory");
    let output = output.unwrap_or_else(|error| panic!("{error}"));
    assert!(output.contains("| commits/s |"), "{output}");
    let pauses = output.lines().filter(|line| line.starts_with("| from "));
    let pauses =
        Vec::from_iter(pauses.map(|row| row.split('|').nth(2).unwrap().trim().parse::<f64>().unwrap()));
    // The timers need at least 10 ticks.
    assert!(pauses.len() == 3 && pauses.iter().all(|ms| *ms < 4500.0), "{output}");
}

#[test]
fn invalid_arguments_are_explained() {
    for (arguments, reason) in [
        ("tour --groups 0", "--groups must be at least 1"),
        ("tour --network tcp", "the network is hawser or grpc"),
        ("bench --group 5", "unknown argument \"--group\""),
        ("node --id 1 --nodes 0.0.0.0:0", "pass --allow-any-client"),
        ("dance", "usage:"),
    ] {
        let error = run(arguments).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}
