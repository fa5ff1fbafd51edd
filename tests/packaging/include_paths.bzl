"""Shows a test the headers that programs get from libraries."""

load("@rules_cc//cc/common:cc_info.bzl", "CcInfo")

def _include_paths_impl(ctx):
    lines = []
    staged = []
    for library, name in ctx.attr.libraries.items():
        context = library[CcInfo].compilation_context
        searched = context.system_includes.to_list() + context.includes.to_list()
        directories = [file for file in context.headers.to_list() if file.path in searched]
        lines.append(" ".join([name] + [directory.short_path for directory in directories]) + "\n")
        staged += directories
    out = ctx.actions.declare_file(ctx.label.name + ".txt")
    ctx.actions.write(out, "".join(lines))
    return [DefaultInfo(files = depset([out] + staged), runfiles = ctx.runfiles([out] + staged))]

include_paths = rule(
    implementation = _include_paths_impl,
    attrs = {"libraries": attr.label_keyed_string_dict(providers = [CcInfo], mandatory = True)},
    doc = """NAME.txt has a line for each library, with the name that `libraries` gives it.

    The directories of public_headers that the compiler searches follow that name.""",
)
