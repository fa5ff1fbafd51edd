#ifndef HAWSER_BASE_LINKED_LIST_H_
#define HAWSER_BASE_LINKED_LIST_H_

// LinkedList<T>: a list of objects that are linked by their own member `T* next`.

#include <cstddef>
#include <utility>

namespace hawser {

// Does not own the objects, and allocates nothing. Each method takes constant time. Not
// thread-safe.
template <typename T>
class LinkedList {
 public:
  LinkedList() = default;
  LinkedList(const LinkedList&) = delete;
  LinkedList& operator=(const LinkedList&) = delete;

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  // Return the first and the last object. REQUIRES: !empty().
  T* front() const { return front_; }
  T* back() const { return back_; }

  void PushFront(T* object) {
    object->next = std::exchange(front_, object);
    if (size_++ == 0) back_ = object;
  }
  // Removes and returns the first object, or returns nullptr if there is none.
  T* Pop() {
    if (empty()) return nullptr;
    --size_;
    return std::exchange(front_, front_->next);
  }
  // Moves all objects of `other` to the end of this list.
  void Append(LinkedList* other) {
    if (other->empty()) return;
    (empty() ? front_ : back_->next) = std::exchange(other->front_, nullptr);
    back_ = other->back_;
    size_ += std::exchange(other->size_, 0);
  }
  // Moves all objects of `other` to the front of this list.
  void Prepend(LinkedList* other) {
    other->Append(this);
    Append(other);
  }

 private:
  T* front_ = nullptr;
  T* back_ = nullptr;
  size_t size_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_BASE_LINKED_LIST_H_
