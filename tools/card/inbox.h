#ifndef HAWSER_TOOLS_CARD_INBOX_H_
#define HAWSER_TOOLS_CARD_INBOX_H_

// The frames that travel to a queue pair.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "tools/card/shared_memory.h"

namespace hawser::card {

// An Inbox is a ring in shared memory with a cell for each receive request that can be posted.
// Frames are numbered from 0. The sender may write a frame once its receive request is posted, so
// the ring is never full. The receiver creates the inbox, and the sender opens it.
class Inbox {
 public:
  static constexpr uint32_t kFrameBytesMax = 64 * 1024;

  struct alignas(64) Cell {
    std::atomic<uint64_t> frames;  // The number of the frame plus 1. Written last.
    int64_t due_ns;                // When the frame arrives, or 0 if there is no delay.
    uint32_t bytes;
    bool solicited;
    // Small frames share their cache lines with the fields above, and need few pages.
    char small[235];
  };

  bool Create(uint32_t cells) {
    cells_ = cells;
    if (!memory_.Create(LargeFramesOffset() + size_t{cells} * kFrameBytesMax)) return false;
    header().cells = cells;
    return true;
  }

  bool Open(Descriptor file) {
    if (!memory_.Map(std::move(file))) return false;
    cells_ = header().cells;
    return true;
  }

  bool is_open() const { return memory_.mapped(); }
  int fd() const { return memory_.fd(); }

  // The number of receive requests that were ever posted.
  std::atomic<uint64_t>& posted() const { return header().posted; }
  // True if the queue pair has failed or was destroyed.
  std::atomic<bool>& closed() const { return header().closed; }

  Cell& CellOf(uint64_t frame) const { return memory_.At<Cell>(sizeof(Header))[frame % cells_]; }

  // Returns the cell of a frame, or nullptr if the frame was not sent yet.
  const Cell* Find(uint64_t frame) const {
    const Cell& cell = CellOf(frame);
    return cell.frames.load() == frame + 1 ? &cell : nullptr;
  }

  // Returns where the data of a frame of this size is.
  char* DataOf(uint64_t frame, size_t bytes) const {
    if (bytes <= sizeof(Cell::small)) return CellOf(frame).small;
    return memory_.At<char>(LargeFramesOffset() + frame % cells_ * kFrameBytesMax);
  }

 private:
  struct Header {
    uint32_t cells;
    std::atomic<bool> closed;
    alignas(64) std::atomic<uint64_t> posted;
  };

  Header& header() const { return *memory_.At<Header>(); }
  size_t LargeFramesOffset() const { return sizeof(Header) + cells_ * sizeof(Cell); }

  SharedMemory memory_;
  uint32_t cells_ = 0;
};

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_INBOX_H_
