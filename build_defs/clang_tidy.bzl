"""Runs clang-tidy as an aspect, with one cached action per translation unit of our C++ targets.

    bazel build --config=clang-tidy //...

A finding is an error (.clang-tidy). Headers are checked with the sources that include them.
Generated code and targets tagged "no-clang-tidy" are left out.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")
load("//build_defs:compile_flags.bzl", "compile_flags")

def _own_sources(ctx):
    if "no-clang-tidy" in ctx.rule.attr.tags or ctx.label.workspace_name:
        return []
    return [
        file
        for source in getattr(ctx.rule.attr, "srcs", [])
        for file in source.files.to_list()
        if file.extension == "cc" and (file.is_source or file.basename.startswith("joined_"))
    ]

def _check(ctx, source, compilation):
    """Returns a file that exists only if the source has no findings."""
    copts = [copt.replace("$(BINDIR)", ctx.bin_dir.path) for copt in ctx.rule.attr.copts]
    flags = compile_flags(ctx, find_cpp_toolchain(ctx), compilation, copts, use_pic = True)
    stamp = ctx.actions.declare_file("%s.%s.clang-tidy" % (ctx.label.name, source.basename))
    files = [ctx.file._config, ctx.file._plugin, source]
    ctx.actions.run(
        mnemonic = "ClangTidy",
        progress_message = "clang-tidy " + source.short_path,
        executable = ctx.executable._runner,
        arguments = [file.path for file in [stamp] + files] + flags,
        inputs = depset(files, transitive = [compilation.headers]),
        outputs = [stamp],
        use_default_shell_env = True,
    )
    return stamp

def _clang_tidy_aspect_impl(target, ctx):
    sources = _own_sources(ctx) if CcInfo in target else []
    stamps = [_check(ctx, source, target[CcInfo].compilation_context) for source in sources]

    # Patterns do not match the units of joined.bzl, so their members report their findings.
    below = list(getattr(ctx.rule.attr, "deps", []))
    if hasattr(ctx.rule.attr, "program"):
        below.append(ctx.rule.attr.program)
    return [OutputGroupInfo(clang_tidy = depset(stamps, transitive = [
        getattr(each[OutputGroupInfo], "clang_tidy", depset())
        for each in below
        if OutputGroupInfo in each
    ]))]

clang_tidy_aspect = aspect(
    implementation = _clang_tidy_aspect_impl,
    attr_aspects = ["deps", "program"],
    attrs = {
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        "_config": attr.label(default = "//:.clang-tidy", allow_single_file = True),
        "_plugin": attr.label(
            default = "//build_defs:skip_system_headers.so",
            allow_single_file = True,
        ),
        "_runner": attr.label(
            default = "//build_defs:run_clang_tidy",
            executable = True,
            cfg = "exec",
        ),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)
