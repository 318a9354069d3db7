// Proves that a mirror and a source bring over everything, once and in order, on the file store
// over a simulated disk: also when the disk takes back what was under way, when the server starts
// again, and when limits refuse for a while. No thread runs but the test's: the store is turned and
// the followers are stepped as a seed, or the case, wants it.
#include <random>

#include "tests/jetstream/followers_server.h"
#include "tests/sim/counting_vfs.h"

namespace pipit::js::follow_test::followers_test {

namespace {

TEST_CASE("a mirror has its origin's sequences, times, headers and gaps") {
  Fixture f;
  Server& server = *f.server;
  server.stream(plain("S"));
  for (int i = 1; i <= 1500; ++i)
    server.publish("S", "s", std::to_string(i),
                   i % 7 == 0 ? "NATS/1.0\r\nNats-Expected-Last-Sequence: 6\r\nA: b\r\n\r\n" : "");
  server.settle();
  REQUIRE(server.files->remove(server.streams["S"]->id, {1, 9}, false).ok());
  REQUIRE(server.files->remove(server.streams["S"]->id, {700, 799}, false).ok());
  server.settle();
  server.stream(mirror_of(from("S")));
  server.finish(f.system);
  const auto origin = server.all("S"), mirror = server.all("M");
  REQUIRE(sequences(origin) == sequences(mirror));
  CHECK(mirror.size() == 1391);
  for (size_t i = 0; i < mirror.size(); ++i) {
    CHECK(mirror[i].ts_ns == origin[i].ts_ns);
    CHECK(mirror[i].payload == origin[i].payload);
    CHECK(mirror[i].headers == (origin[i].headers.empty() ? "" : "NATS/1.0\r\nA: b\r\n\r\n"));
  }
  CHECK(server.followers[0]->report().lag == 0);
}

TEST_CASE("one batch is under way at most, until it is on the disk") {
  Fixture f;
  Server& server = *f.server;
  server.stream(plain("S"));
  server.stream(mirror_of(from("S")));
  for (size_t i = 0; i < 3 * Follower::kBatchMessages; ++i) server.publish("S", "s", "x");
  server.settle();
  const auto copied = [&] { return server.files->state(server.streams["M"]->id).value().last_seq; };
  for (int i = 0; i < 5; ++i) server.step();
  CHECK(copied() == Follower::kBatchMessages);
  CHECK(server.followers[0]->report().lag == 2 * Follower::kBatchMessages);
  server.settle();
  server.step();
  CHECK(copied() == 2 * Follower::kBatchMessages);
}

TEST_CASE("a source goes on behind what it has brought, after a start and local messages") {
  Fixture f;
  const StreamSource source = from("S");
  for (uint64_t round = 0; round < 3; ++round) {
    Server& server = *f.server;
    server.stream(plain("S"));
    server.stream(gathers({source}));
    for (int i = 0; i < 20; ++i) server.publish("S", "s", "x");
    server.settle();
    server.finish(f.system);
    for (int i = 0; i < 7; ++i) server.publish("T", "local", "x");
    server.settle();
    CHECK(server.brought("T", source).size() == (round + 1) * 20);
    CHECK(server.brought("T", source) == sequences(server.all("S")));
    f.restart();
  }
}

TEST_CASE("a source notes how far it is, and looks only behind its note after a start") {
  Fixture f;
  const StreamSource source = from("S"), idle = from("I");
  const auto open = [&] {
    f.server->stream(plain("S"));
    f.server->stream(plain("I"));
    f.server->stream(gathers({source, idle}));
  };
  open();
  for (int i = 0; i < 20; ++i) f.server->publish("S", "s", "x");
  f.server->settle();
  f.server->finish(f.system);
  for (int i = 0; i < 500; ++i) f.server->publish("T", "local", "x");
  f.server->settle();
  f.server->finish(f.system);
  const store::StreamId id = f.server->streams["T"]->id;
  const auto notes = [&](const char* stream) { return SourceNotes(*f.server->streams[stream]); };
  const auto note = notes("T").find(source_key(source)).value();
  REQUIRE(note);
  CHECK(note->stream_seq == 520);
  CHECK(note->next == 21);
  CHECK(notes("T").find(source_key(idle)).value()->next == 1);
  CHECK_FALSE(notes("S").find(source_key(source)).value());
  // What it brought is gone, and it goes on all the same.
  REQUIRE(f.server->files->purge(id, {}, 300, 0).ok());
  f.server->publish("S", "s", "x");
  f.server->settle();
  f.restart();
  open();
  f.server->finish(f.system);
  CHECK(f.server->brought("T", source) == std::vector<uint64_t>{21});
  notes("T").keep_only({idle});
  f.server->settle();
  CHECK_FALSE(notes("T").find(source_key(source)).value());
}

TEST_CASE("what was brought and is gone is not brought again after a start") {
  Fixture f;
  StreamSource source = from("S");
  SUBCASE("from the beginning") {}
  SUBCASE("from a sequence on") { source.opt_start_seq = 3; }
  const uint64_t first = std::max<uint64_t>(source.opt_start_seq, 1);
  const auto open = [&] {
    f.server->world.note_every = 8192;  // as a server has it
    f.server->stream(plain("S"));
    f.server->stream(gathers({source}));
  };
  open();
  for (int i = 0; i < 20; ++i) f.server->publish("S", "s", "x");
  f.server->settle();
  f.server->finish(f.system);
  REQUIRE(f.server->brought("T", source).size() == 21 - first);
  const auto delete_behind = [&](uint64_t seq) {
    const store::StreamId id = f.server->streams["T"]->id;
    REQUIRE(f.server->files->remove(id, {seq, 100}, false).ok());
    f.server->settle();
    f.restart();
    open();
    f.server->finish(f.system);
  };
  delete_behind(20 - first);  // the newest two
  CHECK(f.server->brought("T", source).size() == 19 - first);
  delete_behind(1);
  CHECK(f.server->brought("T", source).empty());
  CHECK(f.server->followers.front()->report().seq == 20);
  f.server->publish("S", "s", "x");
  f.server->settle();
  f.server->finish(f.system);
  CHECK(f.server->brought("T", source) == std::vector<uint64_t>{21});
}

TEST_CASE("a start behind the origin's last message is waited for") {
  Fixture f;
  StreamSource source = from("S");
  source.opt_start_seq = 7;
  const auto open = [&] {
    f.server->stream(plain("S"));
    f.server->stream(mirror_of(source));
    f.server->stream(gathers({source}));
  };
  const auto publish = [&](int messages) {
    for (int i = 0; i < messages; ++i) f.server->publish("S", "s", "x");
    f.server->settle();
    f.server->finish(f.system);
  };
  open();
  publish(4);
  const store::StreamState mirror = f.server->files->state(f.server->streams["M"]->id).value();
  CHECK(mirror.first_seq == 7);
  CHECK(mirror.last_seq == 6);
  SUBCASE("by one process") {}
  SUBCASE("over a restart") {
    f.restart();
    open();
  }
  publish(5);
  CHECK(sequences(f.server->all("M")) == std::vector<uint64_t>{7, 8, 9});
  CHECK(f.server->brought("T", source) == std::vector<uint64_t>{7, 8, 9});
}

TEST_CASE("a source copies all of an origin that was made anew") {
  Fixture f;
  const StreamSource source = from("S");
  const auto fill = [&](int messages) {
    f.system.wall += 1;
    f.system.monotonic += 1;
    f.server->stream(plain("S"));
    for (int i = 0; i < messages; ++i) f.server->publish("S", "s", "x");
    f.server->settle();
    f.server->finish(f.system);
  };
  f.server->stream(gathers({source}));
  fill(20);
  REQUIRE(f.server->brought("T", source).size() == 20);
  f.server->drop("S");
  SUBCASE("while the server runs") {}
  SUBCASE("after a start, as one in memory is") {
    f.restart();
    f.server->stream(gathers({source}));
    f.server->finish(f.system);
  }
  SUBCASE("after a start without notes, with the clock set back by days") {
    f.system.wall -= int64_t{72} * 3600 * 1'000'000'000;
    f.restart();
    f.server->stream(gathers({source}));
    SourceNotes(*f.server->streams["T"]).keep_only({});
    f.server->finish(f.system);
  }
  fill(3);
  CHECK(f.server->brought("T", source).size() == 23);
  f.restart();
  f.server->stream(gathers({source}));
  fill(0);
  CHECK(f.server->brought("T", source).size() == 23);
}

TEST_CASE("a source does not trust what an earlier release has noted beyond its copies") {
  Fixture f;
  Server& server = *f.server;
  StreamSource source = from("S");
  source.opt_start_seq = 1;
  server.stream(plain("S"));
  for (int i = 0; i < 8; ++i) server.publish("S", "s", "x");
  server.stream(gathers({source}));
  const std::string created = std::to_string(server.streams["S"]->created_ns);
  std::string note;
  SUBCASE("a start that was corrected since") { note = "0 7 " + created + " 0"; }
  SUBCASE("an origin that was restored from an older backup") { note = "0 11 " + created + " 10"; }
  store::StreamId notes = 0;
  REQUIRE(server.internal->open(InternalStreams::kWholeStore, "sources", {}, notes).ok());
  const std::string subject = std::to_string(server.streams["T"]->id) + ' ' + source_key(source);
  REQUIRE(server.files->append(notes, {subject, {}, note}).ok());
  server.settle();
  server.finish(f.system);
  CHECK(server.brought("T", source) == sequences(server.all("S")));
}

TEST_CASE("a source finds its last copy before a gap of a billion") {
  Fixture f;
  const StreamSource source = from("S");
  const auto open = [&] {
    f.server->stream(plain("S"));
    f.server->stream(gathers({source}));
    f.server->publish("S", "s", "x");
    f.server->settle();
    f.server->finish(f.system);
  };
  open();
  REQUIRE(f.server->files->skip(f.server->streams["T"]->id, 1'000'000'000, 0).ok());
  SourceNotes(*f.server->streams["T"]).keep_only({});
  f.server->settle();
  f.restart();
  open();
  CHECK(f.server->brought("T", source) == std::vector<uint64_t>{1, 2});
}

TEST_CASE("the bytes read for a copied message do not grow with the number of sources") {
  constexpr size_t kPayload = 240, kEach = 20;
  for (const size_t count : {size_t{4}, size_t{40}}) {
    CAPTURE(count);
    sim::SimVfs disk{5};
    sim::CountingVfs vfs{disk};
    sim::SimClock system;
    std::unique_ptr<Server> server;
    std::vector<StreamSource> sources;
    for (size_t i = 0; i < count; ++i) sources.push_back(from("S" + std::to_string(i)));
    // Starts the server, gives each origin more messages, and returns the bytes that copying them reads.
    const auto copy_more = [&](uint64_t expected) {
      server.reset();
      server = std::make_unique<Server>(vfs, system);
      server->world.note_every = 8192;  // as a server has it
      for (const StreamSource& source : sources) server->stream(plain(source.name));
      for (size_t i = 0; i < count * kEach; ++i)
        server->publish(sources[i % count].name, "s", std::string(kPayload, 'x'));
      server->settle();
      server->stream(gathers(sources));
      vfs.forget_reads();
      for (int i = 0; i < 3; ++i) {
        server->step();
        server->settle();
      }
      CHECK(server->files->state(server->streams["T"]->id).value().messages == expected);
      return vfs.bytes_read;
    };
    CHECK(copy_more(count * kEach) <= 2 * kPayload * count * kEach);
    // After a start, the sources look for copies behind their notes, and without notes for their last copies.
    CHECK(copy_more(2 * count * kEach) <= 5 * kPayload * count * kEach);
    SourceNotes(*server->streams["T"]).keep_only({});
    server->settle();
    CHECK(copy_more(3 * count * kEach) <= 5 * kPayload * count * kEach);
    for (const StreamSource& source : {sources.front(), sources.back()})
      CHECK(server->brought("T", source) == sequences(server->all(source.name)));
  }
}

TEST_CASE("a client cannot say that its message is a copy") {
  Fixture f;
  const StreamSource source = from("S");
  f.server->stream(plain("S"));
  f.server->stream(gathers({source}));
  HostMessage message;
  message.subject = "local";
  message.headers = "NATS/1.0\r\nNats-Stream-Source: S 7 > > s\r\n\r\n";
  f.server->shard.find("T")->receive(message);
  f.server->settle();
  CHECK(f.server->all("T").empty());
}

TEST_CASE("a source that takes another one's place waits for what that one has under way") {
  Fixture f;
  Server& server = *f.server;
  const StreamSource source = from("S");
  server.stream(plain("S"));
  for (int i = 0; i < 20; ++i) server.publish("S", "s", "x");
  server.settle();
  server.stream(gathers({source}));
  server.step();  // 20 messages are on their way
  server.followers = {std::make_shared<Source>(server.world, server.streams["T"], source,
                                               std::make_shared<EarlierCopies>())};
  server.followers.front()->start();
  server.step();
  server.publish("S", "s", "x");
  server.settle();
  server.finish(f.system);
  CHECK(server.brought("T", source) == sequences(server.all("S")));
}

TEST_CASE("a source brings all that it is to, though another one was first") {
  Fixture f;
  Server& server = *f.server;
  StreamSource all = from("S"), since = from("S");
  all.filter_subject = "s";
  since.opt_start_time = proto::timestamp_utc(1);
  server.stream(plain("S"));
  for (int i = 0; i < 20; ++i) server.publish("S", "s", "x");
  server.settle();
  f.system.wall += 1'000'000'000;
  f.system.monotonic += 1'000'000'000;
  server.stream(gathers({all, since}));
  server.stream(gathers({all, from("S")}, "U"), {.max_msgs = 3});
  server.finish(f.system);
  CHECK(server.brought("T", all) == sequences(server.all("S")));
  CHECK(server.brought("T", since) == sequences(server.all("S")));
  CHECK(server.files->state(server.streams["U"]->id).value().last_seq == 40);
}

TEST_CASE("messages that are there by their id are passed over, also twice in a batch") {
  Fixture f;
  Server& server = *f.server;
  StreamConfig config = gathers({from("A"), from("B")});
  config.duplicate_window_ns = 120'000'000'000;
  server.stream(plain("A"));
  server.stream(plain("B"));
  const auto id = [](int i) {
    return "NATS/1.0\r\nNats-Msg-Id: " + std::to_string(i) + "\r\n\r\n";
  };
  for (int i = 0; i < 10; ++i) server.publish("A", "a", "x", id(i / 2));
  for (int i = 0; i < 10; ++i) server.publish("B", "b", "x", id(i));
  server.settle();
  server.stream(config);
  server.finish(f.system);
  CHECK(server.all("T").size() == 10);
  CHECK(server.followers[1]->report().lag == 0);
}

TEST_CASE("what a limit refuses is tried again, and nothing is passed over") {
  Fixture f;
  Server& server = *f.server;
  const StreamSource source = from("S");
  server.stream(plain("S"));
  server.stream(gathers({source}), {.max_msgs = 5, .discard_new = true});
  server.stream(mirror_of(source), {.max_msgs = 5, .discard_new = true});
  for (int i = 0; i < 12; ++i) server.publish("S", "s", "x");
  server.settle();
  std::vector<uint64_t> brought, mirrored;
  for (int i = 0; i < 4; ++i) {
    server.finish(f.system);
    for (const uint64_t seq : server.brought("T", source)) brought.push_back(seq);
    for (const auto& message : server.all("M")) mirrored.push_back(message.seq);
    CHECK(server.all("M").size() <= 5);
    for (const auto& name : {"T", "M"})
      REQUIRE(server.files->purge(server.streams[name]->id, {}, 0, 0).ok());
  }
  CHECK(brought == sequences(server.all("S")));
  CHECK(mirrored == sequences(server.all("S")));
}

// All followers as a server has them, turned by the test.
struct Thread {
  Server& server;
  Followers followers{server.world};

  Thread(Server& of, const std::string& stream) : server(of) {
    followers.progress().share(server.files->commits());
    server.shard.ask_followers(std::bind_front(&Followers::need, &followers));
    followers.set(server.streams.at(stream));
    followers.begin(*server.streams.at(stream));
    turn();
  }
  ~Thread() { server.shard.ask_followers({}); }
  void turn() {
    for (int i = 0; i < 5; ++i) {
      followers.turn();
      server.shard.turn();
      while (server.reader.turn()) {
      }
      server.settle();
    }
  }
};

StreamConfig work_queue(std::string name = "W") {
  StreamConfig config = plain(std::move(name));
  config.retention = Retention::workqueue;
  return config;
}

TEST_CASE("a job leaves its work queue when it is copied, and no other goes with it") {
  Fixture f;
  Server& server = *f.server;
  StreamSource source = from("W");
  const auto publish = [&](int jobs) {
    for (int i = 0; i < jobs; ++i) server.publish("W", i % 2 == 0 ? "a" : "b", "x");
    server.settle();
  };
  server.stream(work_queue());
  publish(6);
  SUBCASE("a source or a mirror that begins behind them") {
    source.opt_start_seq = 5;
    SUBCASE("source") { server.stream(gathers({source}, "X")); }
    SUBCASE("mirror") { server.stream(mirror_of(source, "X")); }
    Thread thread(server, "X");
    CHECK(server.all("X").size() == 2);
    CHECK(sequences(server.all("W")) == std::vector<uint64_t>{1, 2, 3, 4});
  }
  SUBCASE("a source of some of them") {
    source.filter_subject = "a";
    server.stream(gathers({source}, "X"));
    Thread thread(server, "X");
    CHECK(server.all("X").size() == 3);
    CHECK(sequences(server.all("W")) == std::vector<uint64_t>{2, 4, 6});
  }
  SUBCASE("a source of a stream that had messages which are gone") {
    server.stream(gathers({source}, "X"), {.max_msgs = 1});
    f.system.wall += 1;
    f.system.monotonic += 1;
    server.publish("X", "x", "x");
    server.publish("X", "x", "x");
    server.settle();
    Thread thread(server, "X");
    CHECK(sequences(server.all("W")) == std::vector<uint64_t>{1, 2, 3, 4, 5, 6});
  }
  SUBCASE("the queue is made anew") {
    server.stream(gathers({source}, "X"));
    Thread thread(server, "X");
    CHECK(server.all("W").empty());
    f.system.wall += 1;
    f.system.monotonic += 1;
    server.drop("W");
    server.stream(work_queue());
    publish(4);
    thread.turn();
    publish(4);
    thread.turn();
    CHECK(server.all("W").empty());
    CHECK(server.all("X").size() == 14);
  }
}

TEST_CASE("jobs that were copied when the server ended leave their work queue after the start") {
  for (const bool mirror : {false, true}) {
    CAPTURE(mirror);
    Fixture f;
    StreamSource source = from("W");
    source.opt_start_seq = 3;
    const StreamConfig follows = mirror ? mirror_of(source, "X") : gathers({source}, "X");
    const auto open = [&] {
      f.server->stream(work_queue());
      f.server->stream(follows);
    };
    open();
    for (int i = 0; i < 6; ++i) f.server->publish("W", "w", std::to_string(i));
    f.server->settle();
    f.server->step();  // as a follower does whose thread ends before the jobs are released
    f.server->settle();
    REQUIRE(f.server->all("X").size() == 4);
    REQUIRE(f.server->all("W").size() == 6);
    f.restart();
    open();
    Thread thread(*f.server, "X");
    CHECK(f.server->all("X").size() == 4);
    CHECK(sequences(f.server->all("W")) == std::vector<uint64_t>{1, 2});
  }
}

// A publish, a step, a turn of the store or a fault, in any order.
TEST_CASE("nothing is missed and nothing comes twice when the disk fails in between") {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    Fixture f;
    std::mt19937_64 random(seed);
    const StreamSource source = from("S"), chained = from("T");
    for (int life = 0; life < 2; ++life) {
      Server& server = *f.server;
      server.stream(plain("S"));
      server.stream(mirror_of(source));
      server.stream(gathers({source}));
      server.stream(gathers({chained}, "U"));
      for (int i = 0; i < 300; ++i) {
        const uint64_t what = random() % 100;
        if (what < 30)
          server.publish("S", "s", "x");
        else if (what < 40)
          server.publish("T", "local", "x");
        else if (what < 70)
          server.step();
        else if (what < 95)
          server.files->turn();
        else if (what < 98)
          f.vfs.strike(f.vfs.calls() + random() % 4, sim::SimVfs::Fault::full);
        else
          f.vfs.strike(f.vfs.calls() + random() % 4, sim::SimVfs::Fault::lost_sync);
        f.system.wall += 50'000'000;
        f.system.monotonic += 50'000'000;
      }
      server.finish(f.system);
      const auto origin = server.all("S");
      REQUIRE(origin.size() > 5);
      CHECK(sequences(server.all("M")) == sequences(origin));
      CHECK(server.brought("T", source) == sequences(origin));
      CHECK(server.brought("U", chained) == sequences(server.all("T")));
      f.restart();
    }
  }
}

}  // namespace

}  // namespace pipit::js::follow_test::followers_test
