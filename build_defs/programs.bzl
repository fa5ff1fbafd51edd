"""Builds the programs of a test with Go, Cargo or an installed Hawser.

A test with real timers must not run beside a compiler, so it gets its programs from the build.
"""

load("@rules_python//python:py_binary.bzl", "py_binary")

def _built_directory_impl(ctx):
    directory = ctx.actions.declare_directory(ctx.label.name)
    ctx.actions.run_shell(
        # The script sees its data at the same paths as a test does.
        command = 'cd "$1.runfiles/$2" && "$OLDPWD/$1" "$OLDPWD/$3"',
        arguments = [ctx.executable.script.path, ctx.workspace_name, directory.path],
        tools = [ctx.executable.script],
        outputs = [directory],
        mnemonic = "BuildPrograms",
        progress_message = "Building the programs of %s" % ctx.label.package,
        use_default_shell_env = True,
        # The compilers download dependencies, and keep their builds in the home directory.
        execution_requirements = {"no-sandbox": "", "requires-network": ""},
    )
    return [DefaultInfo(files = depset([directory]), runfiles = ctx.runfiles([directory]))]

_built_directory = rule(
    implementation = _built_directory_impl,
    attrs = {"script": attr.label(executable = True, cfg = "target", mandatory = True)},
)

def hawser_programs(name, script, data = [], tags = [], uses_hawser = True):
    """Creates the directory `name`, which a script fills.

    Args:
      name: name of the target.
      script: a Python program that gets the path of the directory.
      data: what the script reads, apart from an installation of Hawser and the member programs.
      tags: the tags of the directory.
      uses_hawser: False if the script needs neither an installation nor the member programs.
    """
    hawser = [
        "//build_defs:machine_digest",
        "//tests/situations:members",
        "//tools/packaging:files",
        "//tools/packaging:installer",
    ]
    py_binary(
        name = name + "_script",
        testonly = True,
        srcs = [script, "//tests/packaging:installed.py"],
        main = script,
        data = data + (hawser if uses_hawser else ["//tests/situations:toolchains.py"]),
    )
    _built_directory(
        name = name,
        testonly = True,
        script = name + "_script",
        tags = tags,
        visibility = ["//tests:__subpackages__"],
    )
