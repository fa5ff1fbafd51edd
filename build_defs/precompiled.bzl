"""Headers that are compiled once for all C++ files of a build.

Most of the time for compiling a file of this project is spent on reading headers of the standard
library, Abseil, protobuf and GoogleTest. Precompiled headers halve it. The macros in cc.bzl and
proto.bzl add precompiled_copts() and precompiled_deps() to each target.

--define=precompiled_headers=yes uses them for all files. --define=precompiled_headers=uninstalled
uses them only in tests/ and bench/. A file with precompiled headers compiles even if it lacks an
#include, so the optimized build compiles everything that is installed without them.
That build does not optimize most tests, which would take longer than running them. gcc ignores
precompiled headers of another optimization level, so these tests have their own.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc/common:cc_common.bzl", "cc_common")
load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")
load("//build_defs:compile_flags.bzl", "compile_flags")

# The options of tests that are not optimized, and of their precompiled headers.
UNOPTIMIZED_COPTS = ["-O0", "-U_FORTIFY_SOURCE", "-g0"]

def _if_precompiled(values, if_uninstalled):
    installed = native.package_name().partition("/")[0] not in ["bench", "tests"]
    return select({
        "//build_defs:with_precompiled_headers": values,
        "//build_defs:with_precompiled_headers_if_uninstalled": [] if installed else if_uninstalled,
        "//conditions:default": [],
    })

def precompiled_copts(optimize = True):
    usual = ["-include", "$(BINDIR)/build_defs/precompiled.h"]
    unoptimized = UNOPTIMIZED_COPTS + ["-include", "$(BINDIR)/build_defs/unoptimized.h"]
    return _if_precompiled(usual, usual if optimize else unoptimized)

def precompiled_deps(optimize = True):
    usual = ["//build_defs:precompiled"]
    return _if_precompiled(usual, usual if optimize else ["//build_defs:unoptimized"])

def _precompiled_headers_impl(ctx):
    # gcc and Clang use X.h.gch instead of X.h. The header is empty, so a compiler that cannot use
    # the precompiled one, because other options are set, compiles the same program.
    header = ctx.actions.declare_file(ctx.label.name + ".h")
    ctx.actions.write(header, "")
    output = ctx.actions.declare_file(ctx.label.name + ".h.gch")
    toolchain = find_cpp_toolchain(ctx)
    compilation = ctx.attr.library[CcInfo].compilation_context
    args = ctx.actions.args()
    args.add_all(compile_flags(ctx, toolchain, compilation, ctx.attr.copts, use_pic = True))
    args.add_all(ctx.attr.headers, before_each = "-include")

    # The compiler's main file is a header that every file includes anyway. A file in the sandbox
    # does not work: Clang writes its path to the output, and the file is gone later.
    args.add_all(["-x", "c++-header", "/usr/include/stdc-predef.h", "-o", output])
    ctx.actions.run(
        executable = toolchain.compiler_executable,
        arguments = [args],
        inputs = depset(transitive = [compilation.headers, toolchain.all_files]),
        outputs = [output],
        mnemonic = "PrecompileHeaders",
        use_default_shell_env = True,
        progress_message = "Precompiling headers",
    )
    files = depset([header, output])

    # gcc uses precompiled headers only for files with the same preprocessor defines.
    context = cc_common.create_compilation_context(headers = files, defines = compilation.defines)
    return [DefaultInfo(files = files), CcInfo(compilation_context = context)]

precompiled_headers = rule(
    implementation = _precompiled_headers_impl,
    attrs = {
        "copts": attr.string_list(doc = "Additional compiler options."),
        "headers": attr.string_list(
            mandatory = True,
            doc = "Names of system headers, as in #include.",
        ),
        "library": attr.label(
            mandatory = True,
            providers = [CcInfo],
            doc = "The library that the headers belong to.",
        ),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
    doc = "A library with NAME.h, which is empty, and NAME.h.gch with the precompiled headers.",
)
