"""Rules that create the files for tools/install: headers, archives, and lists of exports.

    public_headers(name = "hawser_headers", deps = ["//transport:public_headers"])
    merged_archive(name = "hawser_archive", archive = "libhawser.a", deps = ["//transport"])
    exported_symbols(name = "hawser_exports", archive = ":hawser_archive",
                     headers = ":hawser_headers")
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")

PublicHeadersInfo = provider(
    doc = "Headers that applications may include.",
    fields = {
        "roots": "depset of File: the public headers of the targets themselves",
        "reachable": "depset of File: the headers that the roots may include",
    },
)

def _public_headers_impl(ctx):
    contexts = [dep[CcInfo].compilation_context for dep in ctx.attr.deps]
    info = PublicHeadersInfo(
        roots = depset([h for context in contexts for h in context.direct_public_headers]),
        reachable = depset(transitive = [context.headers for context in contexts]),
    )
    elsewhere = [other[PublicHeadersInfo] for other in ctx.attr.without]
    directory = ctx.actions.declare_directory(ctx.label.name)
    args = ctx.actions.args()
    args.add("--out", directory.path)
    args.add_all(info.roots, before_each = "--root")
    args.add_all(
        depset(transitive = [other.roots for other in elsewhere]),
        before_each = "--elsewhere",
    )
    everything = depset(transitive = [i.reachable for i in [info] + elsewhere])
    args.add_all(everything, before_each = "--header")
    args.add("--generated", ctx.bin_dir.path)
    args.add("--tree", ctx.label.workspace_root)  # Empty, unless another workspace uses Hawser.
    ctx.actions.run(
        executable = ctx.executable._stage_headers,
        arguments = [args],
        inputs = everything,
        outputs = [directory],
        mnemonic = "StageHeaders",
        use_default_shell_env = True,
        progress_message = "Staging the headers of %{label}",
    )
    return [DefaultInfo(files = depset([directory])), info]

public_headers = rule(
    implementation = _public_headers_impl,
    attrs = {
        "deps": attr.label_list(providers = [CcInfo], mandatory = True),
        "without": attr.label_list(providers = [PublicHeadersInfo]),
        "_stage_headers": attr.label(
            default = "//tools/packaging:stage_headers",
            executable = True,
            cfg = "exec",
        ),
    },
    doc = """A directory hawser/... with the headers of `deps` and the headers that these include.

    Headers of the targets in `without` are left out. Includes of the project's own headers are
    changed to "hawser/...", so that they never find a file of the application instead.""",
)

def _objects(deps):
    """Returns the project's own position-independent objects in deps and their dependencies."""
    objects = []
    for dep in deps:
        for linker_input in dep[CcInfo].linking_context.linker_inputs.to_list():
            if linker_input.owner.workspace_name:
                continue
            for library in linker_input.libraries:
                objects.extend(library.pic_objects or library.objects or [])
    return objects

def _merged_archive_impl(ctx):
    excluded = {object: True for object in _objects(ctx.attr.without)}
    seen = {}
    for object in _objects(ctx.attr.deps):
        if object not in excluded:
            seen[object] = True
    objects = seen.keys()

    # cc_binary links all objects of an archive with the extension .lo.
    whole = ctx.actions.declare_file(ctx.label.name + ".lo")
    toolchain = find_cpp_toolchain(ctx)
    ctx.actions.run(
        executable = toolchain.ar_executable,
        arguments = [ctx.actions.args().add_all(["qcDs", whole]).add_all(objects)],
        inputs = depset(objects, transitive = [toolchain.all_files]),
        outputs = [whole],
        mnemonic = "MergeArchive",
        use_default_shell_env = True,
        progress_message = "Merging %{output}",
    )

    # Only the compiler that has written the input for link-time optimization can read it.
    ctx.actions.run(
        executable = toolchain.objcopy_executable,
        arguments = [ctx.actions.args().add_all(
            ["-D", "-R.gnu.lto_*", "-R.gnu.debuglto_*", whole, ctx.outputs.archive],
        )],
        inputs = depset([whole], transitive = [toolchain.all_files]),
        outputs = [ctx.outputs.archive],
        mnemonic = "StripArchive",
        use_default_shell_env = True,
    )
    return [
        DefaultInfo(files = depset([ctx.outputs.archive])),
        OutputGroupInfo(whole = depset([whole])),
    ]

merged_archive = rule(
    implementation = _merged_archive_impl,
    attrs = {
        "deps": attr.label_list(providers = [CcInfo], mandatory = True),
        "without": attr.label_list(providers = [CcInfo]),
        "archive": attr.output(mandatory = True),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
    doc = "An archive of the project's objects that `deps` need and `without` does not.",
)

def exported_symbols(name, archive, headers, private = []):
    """Creates name.lds, a version script for the linker that exports what the headers declare.

    Args:
      name: name of the genrule.
      archive: the merged_archive from which the shared library is built.
      headers: the public_headers of the library.
      private: symbols that are exported as well, for Hawser's other libraries.
    """
    native.genrule(
        name = name,
        srcs = [archive, headers],
        outs = [name + ".lds"],
        cmd = "$(location //tools/packaging:public_symbols) " +
              "$(location %s) $(location %s) %s > $@" % (archive, headers, " ".join(private)),
        tools = ["//tools/packaging:public_symbols"],
    )
