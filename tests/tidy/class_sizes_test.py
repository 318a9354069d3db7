#!/usr/bin/env python3
"""Proves that class_sizes.py tells methods from other members, and finds a class that has grown."""
import tempfile
import unittest
from pathlib import Path

from tests.tidy.class_sizes import MAX_METHODS, count_methods, find_faults

SOURCE = """class Declared;
class PIPIT_EXPORT Outer final : public Base,
                                 private Other {  // a comment
 public:
  explicit Outer(int size)
      : size_(size) {
    grow(size);
  }
  ~Outer() override = default;
  Outer(const Outer&) = delete;
  bool operator<(const Outer& other) const;
  // Calls grow().
  template <class T>
  std::function<void(T)> visit(T first,
                               T second = T());

 private:
  friend void swap(Outer& left, Outer& right);
  using Task = void(int);
  struct Inner {
    void run();
  };
  std::function<void(int)> done_;
  void (*hook_)(int);
  alignas(64) int size_ = usual_size();
  Inner inner_{make()};
};
"""


def faults_with(methods: int, ceilings: dict[str, int]) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "server").mkdir()
        Path(folder, "server/big.h").write_text("class Big {\n" + "  void run();\n" * methods + "};\n")
        return list(find_faults(Path(folder), ceilings))


class ClassSizes(unittest.TestCase):
    def test_only_methods_count(self) -> None:
        self.assertEqual(dict(count_methods(SOURCE)), {"Outer": 4, "Inner": 1})

    def test_one_method_too_many_is_a_fault(self) -> None:
        for most, ceilings in (MAX_METHODS, {}), (100, {"server/big.h: Big": 100}):
            self.assertEqual(faults_with(most, ceilings), [])
            self.assertIn(f"Big has {most + 1} methods", faults_with(most + 1, ceilings)[0])

    def test_a_ceiling_needs_its_class(self) -> None:
        self.assertIn("does not exist", faults_with(1, {"server/old.h: Old": 100})[0])


if __name__ == "__main__":
    unittest.main()
