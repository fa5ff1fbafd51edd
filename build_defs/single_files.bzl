"""Finds the missing includes that joined files hide (joined.bzl).

--config=clang-tidy builds the output group single_files. No other build runs the check.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")
load("//build_defs:compile_flags.bzl", "compile_flags")

def _single_files_impl(ctx):
    toolchain = find_cpp_toolchain(ctx)
    compilation = ctx.attr.library[CcInfo].compilation_context
    stamp = ctx.actions.declare_file(ctx.label.name + ".checked")
    ctx.actions.run(
        mnemonic = "CheckSingleFiles",
        progress_message = "Checking the includes of " + ctx.label.package,
        executable = ctx.executable._checker,
        arguments = [file.path for file in [stamp] + ctx.files.srcs] +
                    ["--", toolchain.compiler_executable] +
                    compile_flags(ctx, toolchain, compilation),
        inputs = depset(ctx.files.srcs, transitive = [compilation.headers]),
        outputs = [stamp],
        use_default_shell_env = True,
    )
    return [OutputGroupInfo(single_files = depset([stamp]))]

single_files = rule(
    implementation = _single_files_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = [".cc"]),
        "library": attr.label(
            mandatory = True,
            providers = [CcInfo],
            doc = "The library that has the headers of the sources.",
        ),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        "_checker": attr.label(
            default = "//build_defs:check_single_files",
            executable = True,
            cfg = "exec",
        ),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
    doc = "Checks the syntax of each source by itself, with Clang.",
)
