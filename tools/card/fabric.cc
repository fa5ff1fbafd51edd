#include "tools/card/fabric.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "tools/card/card.h"

namespace hawser::card {
namespace {

constexpr char kVariable[] = "HAWSER_CARD";

std::atomic<Fabric*> joined{nullptr};

// Removes a directory when the process that has created it exits. Its children leave it alone.
class TemporaryDirectory {
 public:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}
  ~TemporaryDirectory() {
    std::error_code ignored;
    if (getpid() == creator_) std::filesystem::remove_all(path_, ignored);
  }

 private:
  const std::string path_;
  const pid_t creator_ = getpid();
};

bool MakeDirectory(const std::string& path) {
  return mkdir(path.c_str(), 0700) == 0 || errno == EEXIST;
}

[[gnu::constructor]] void JoinFabricOfEnvironment() {
  const char* const directory = std::getenv(kVariable);
  if (directory == nullptr || Fabric::Join(directory)) return;
  // A child can outlive the directory, or belong to another user, and most children need no card.
  const bool runs_on = errno == ENOENT || errno == EACCES;
  std::fprintf(stderr, "hawser-card: cannot use the directory %s in HAWSER_CARD: %s; %s\n",
               directory, std::strerror(errno),
               runs_on ? "this process runs without the emulated RDMA card"
                       : "use another directory, or make room in this one");
  if (!runs_on) _exit(1);
}

}  // namespace

Fabric* Fabric::Get() { return joined.load(std::memory_order_acquire); }

bool Fabric::Join(const char* directory) {
  auto fabric = std::make_unique<Fabric>();
  char absolute[PATH_MAX];
  if (realpath(directory, absolute) == nullptr) return false;
  fabric->directory_ = absolute;
  const std::string devices = fabric->DevicesPath();
  if (!MakeDirectory(devices) || !MakeDirectory(devices + "/" + kDeviceName)) return false;
  Descriptor file(open(fabric->PathOf("switches").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid()) return false;
  // On a full disk, the first access to a hole in the file would cause SIGBUS.
  errno = posix_fallocate(file.get(), 0, sizeof(Switches));
  if (errno != 0) return false;
  if (!fabric->switches_.Map(std::move(file))) return false;
  joined.store(fabric.release(), std::memory_order_release);
  return true;
}

bool PlugIn() {
  if (Fabric::Get() != nullptr) return true;
  const char* const parent = std::getenv("TMPDIR");
  std::string path = std::string(parent == nullptr ? "/tmp" : parent) + "/hawser_card_";
  path.append(6, 'X');
  if (mkdtemp(path.data()) == nullptr) return false;
  static const TemporaryDirectory directory(path);
  return setenv(kVariable, path.c_str(), /*replace=*/1) == 0 && Fabric::Join(path.c_str());
}

const char* LibraryPath() {
  Dl_info library = {};
  dladdr(&joined, &library);
  return library.dli_fname;
}

void SetDelay(uint32_t ns) { Fabric::Get()->switches().delay_ns = ns; }

void SetCut(bool cut) { SetFault(cut ? Fault::kCut : Fault::kNone); }

void SetFault(Fault fault) { Fabric::Get()->switches().fault = fault; }

}  // namespace hawser::card
