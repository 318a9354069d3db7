#include "server/broker/reserved_names.h"

#include <doctest/doctest.h>

namespace pipit {

TEST_CASE("reserved names: subjects and reply subjects have different lists") {
  struct Case {
    const char* name;
    bool as_subject, as_reply;
  };
  for (const Case& each :
       {Case{"", false, false}, Case{"orders.1", false, false}, Case{"_INBOX.a", false, false},
        Case{"_GR_.a", true, true}, Case{"$GR.a", true, true}, Case{"_GR_.", false, false},
        Case{"$GRID.a", false, false}, Case{"$NRG.a", true, false}, Case{"_R_.a", false, true},
        Case{"$JS.ACK.a", false, true}, Case{"$JS.", false, false},
        Case{"$PIPIT.BEFORE.1.1.a", false, true}}) {
    CAPTURE(each.name);
    CHECK(has_reserved_name(each.name, "inbox") == each.as_subject);
    CHECK(has_reserved_name("orders", each.name) == each.as_reply);
  }
}

TEST_CASE("reserved names: the error names the subject before the reply subject") {
  CHECK(reserved_name_error("$NRG.a", "_R_.b") == proto::err::publish_violation("$NRG.a"));
  CHECK(reserved_name_error("orders", "_R_.b") == proto::err::reply_violation("_R_.b"));
}

}  // namespace pipit
