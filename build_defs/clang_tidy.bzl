"""Runs clang-tidy as an aspect, with one cached action per source file of our C++ targets.

    bazel build --config=clang-tidy //...

The output group "clang_tidy" checks all files, and the group "clang_tidy:a/b.cc" only this one.
A finding is an error (.clang-tidy). Headers are checked with the sources that include them.
Generated code and targets tagged "no-clang-tidy" are left out.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")
load("//build_defs:compile_flags.bzl", "compile_flags")

_SOURCES = ["cc"]

def _own_sources(ctx):
    if "no-clang-tidy" in ctx.rule.attr.tags or ctx.label.workspace_name:
        return []
    return [
        file
        for source in getattr(ctx.rule.attr, "srcs", [])
        for file in source.files.to_list()
        if file.is_source and file.extension in _SOURCES
    ]

def _clang_tidy_aspect_impl(target, ctx):
    sources = _own_sources(ctx) if CcInfo in target else []
    if not sources:
        return [OutputGroupInfo(clang_tidy = depset())]
    compilation = target[CcInfo].compilation_context
    copts = getattr(ctx.rule.attr, "copts", [])
    flags = compile_flags(ctx, find_cpp_toolchain(ctx), compilation, copts)
    groups = {}
    for source in sources:
        stamp = ctx.actions.declare_file("%s.%s.clang-tidy" % (ctx.label.name, source.basename))
        groups["clang_tidy:" + source.short_path] = depset([stamp])
        ctx.actions.run(
            mnemonic = "ClangTidy",
            progress_message = "clang-tidy " + source.short_path,
            executable = ctx.executable._runner,
            arguments = [stamp.path, ctx.file._config.path, source.path] + flags,
            inputs = depset(
                [source, ctx.file._config],
                transitive = [compilation.headers],
            ),
            outputs = [stamp],
        )
    return [OutputGroupInfo(clang_tidy = depset(transitive = groups.values()), **groups)]

clang_tidy_aspect = aspect(
    implementation = _clang_tidy_aspect_impl,
    attrs = {
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
        "_config": attr.label(default = "//:.clang-tidy", allow_single_file = True),
        "_runner": attr.label(
            default = "//build_defs:run_clang_tidy",
            executable = True,
            cfg = "exec",
        ),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)
