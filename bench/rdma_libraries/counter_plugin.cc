// A plugin for QEMU that counts the instructions of a guest with one x86-64 CPU.
//
// Code at kStartMark resets the counts. Code at kStopMark appends a line to the file of the
// argument "out=FILE": the instructions in user space, those in the kernel, and the entries into
// the kernel.

#include <cinttypes>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>

#include "bench/rdma_libraries/marks.h"

// Debian does not package QEMU's header for plugins.
extern "C" {
struct qemu_plugin_tb;
void qemu_plugin_register_vcpu_tb_trans_cb(uint64_t id, void (*)(uint64_t, qemu_plugin_tb*));
void qemu_plugin_register_vcpu_tb_exec_cb(qemu_plugin_tb*, void (*)(unsigned, void*), int flags,
                                          void* argument);
size_t qemu_plugin_tb_n_insns(const qemu_plugin_tb*);
uint64_t qemu_plugin_tb_vaddr(const qemu_plugin_tb*);

// QEMU 9 refuses version 1, and earlier releases refuse version 2.
int qemu_plugin_version = QEMU_MAJOR < 9 ? 1 : 2;
}

namespace hawser::bench {
namespace {

struct Counts {
  uint64_t user = 0;
  uint64_t kernel = 0;
  uint64_t entries = 0;
  bool in_user = true;
};

Counts counts;
std::FILE* out = nullptr;

void OnUserBlock(unsigned, void* instructions) {
  counts.user += reinterpret_cast<uintptr_t>(instructions);
  counts.in_user = true;
}

void OnKernelBlock(unsigned, void* instructions) {
  counts.kernel += reinterpret_cast<uintptr_t>(instructions);
  counts.entries += counts.in_user;
  counts.in_user = false;
}

void OnStart(unsigned, void*) { counts = Counts(); }

void OnStop(unsigned, void*) {
  std::fprintf(out, "%" PRIu64 " %" PRIu64 " %" PRIu64 "\n", counts.user, counts.kernel,
               counts.entries);
  std::fflush(out);
}

void OnTranslation(uint64_t, qemu_plugin_tb* block) {
  const uint64_t address = qemu_plugin_tb_vaddr(block);
  // The kernel has the upper half of the addresses.
  auto* callback = address >> 63 != 0 ? OnKernelBlock : OnUserBlock;
  if (address == kStartMark) callback = OnStart;
  if (address == kStopMark) callback = OnStop;
  qemu_plugin_register_vcpu_tb_exec_cb(block, callback, /*flags=*/0,
                                       reinterpret_cast<void*>(qemu_plugin_tb_n_insns(block)));
}

}  // namespace

extern "C" int qemu_plugin_install(uint64_t id, const void*, int argc, char** argv) {
  if (argc != 1 || std::strncmp(argv[0], "out=", 4) != 0) return 1;
  out = std::fopen(argv[0] + 4, "w");
  if (out == nullptr) return 1;
  qemu_plugin_register_vcpu_tb_trans_cb(id, OnTranslation);
  return 0;
}

}  // namespace hawser::bench
