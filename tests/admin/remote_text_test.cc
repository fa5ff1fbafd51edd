#include "admin/diagnosis/remote_text.h"

#include <gtest/gtest.h>

#include "admin/admin.pb.h"

namespace hawser::admin {
namespace {

TEST(CleanTextsTest, StringsInListsAndNestedMessagesAreCleaned) {
  StreamList list;
  list.mutable_node()->set_alarm("a\x1b[2J");
  list.add_streams()->add_addresses("n\xc3\xb6rd:1");
  list.mutable_streams(0)->add_addresses("a\xc2\x9b\n");
  CleanTexts(&list);
  EXPECT_EQ(list.node().alarm(), "a?[2J");
  EXPECT_EQ(list.streams(0).addresses(0), "n\xc3\xb6rd:1");
  EXPECT_EQ(list.streams(0).addresses(1), "a??");
  EXPECT_FALSE(list.has_cluster());
}

TEST(HostPortTest, SchemesAndPathAreRemoved) {
  for (const char* address : {"[::1]:7", "app://[::1]:7", "app://https://[::1]:7/peers"}) {
    EXPECT_EQ(HostPortOf(address), "[::1]:7");
  }
  EXPECT_EQ(HostPortOf("app://db-1.example/peers"), "db-1.example");
}

TEST(HostPortTest, TextThatAShellOrACommandWouldInterpretIsNoAddress) {
  for (const char* text : {"", "$(id):7", "a;b:7", "a:7 b", " a:7", "a:7\n", "-f:7", "a:7?`id`"}) {
    EXPECT_FALSE(IsHostPort(text)) << text;
    EXPECT_EQ(HostPortOf(text), "") << text;
  }
  EXPECT_FALSE(IsHostPort("dns:///127.0.0.1:7"));
}

}  // namespace
}  // namespace hawser::admin
