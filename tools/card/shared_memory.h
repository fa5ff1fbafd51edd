#ifndef HAWSER_TOOLS_CARD_SHARED_MEMORY_H_
#define HAWSER_TOOLS_CARD_SHARED_MEMORY_H_

// Owners of file descriptors, and of memory that processes share.

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <utility>

namespace hawser::card {

// Owns a file descriptor, or none.
class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }

  bool valid() const { return fd_ >= 0; }
  int get() const { return fd_; }

 private:
  int fd_;
};

// Owns a file and a mapping of all its bytes. Methods that return false set errno.
class SharedMemory {
 public:
  SharedMemory() = default;
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;
  ~SharedMemory() {
    if (data_ != nullptr) munmap(data_, bytes_);
  }

  // Maps a new file of zeros, which has no name. Only pages that are used take memory.
  bool Create(size_t bytes) {
    // The limit for files applies, and ftruncate would end the process with SIGXFSZ.
    rlimit limit = {};
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && bytes > limit.rlim_cur) {
      errno = ENOMEM;
      return false;
    }
    Descriptor file(memfd_create("hawser_card", MFD_CLOEXEC));
    if (!file.valid() || ftruncate(file.get(), static_cast<off_t>(bytes)) != 0) return false;
    return Map(std::move(file));
  }

  bool Map(Descriptor file) {
    struct stat status = {};
    if (fstat(file.get(), &status) != 0) return false;
    bytes_ = static_cast<size_t>(status.st_size);
    void* const data = mmap(nullptr, bytes_, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    if (data == MAP_FAILED) return false;
    data_ = static_cast<char*>(data);
    file_ = std::move(file);
    return true;
  }

  bool mapped() const { return data_ != nullptr; }
  int fd() const { return file_.get(); }

  template <typename T>
  T* At(size_t offset = 0) const {
    return reinterpret_cast<T*>(data_ + offset);
  }

 private:
  Descriptor file_;
  char* data_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_SHARED_MEMORY_H_
