#include "server/parts/fronts/history/subject_queries.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/broker/reactor.h"

namespace pipit::fronts {

SubjectQueries::SubjectQueries(Front& front, Origins& origins, std::string stream)
    : front_(front), origins_(origins), stream_(std::move(stream)) {}

void SubjectQueries::start(SubjectQuery query, uint64_t copied_seq) {
  const auto own = running_.insert(running_.end(), Running{std::move(query)});
  own->reader = std::make_shared<OrderedReader>(front_.api(),
                                                StreamRead{.stream = stream_,
                                                           .api_prefix = front_.hub_api(),
                                                           .filter = own->query.subject,
                                                           .headers_only = true},
                                                [own](const JsApiClient::Answer& message) {
                                                  if (message.subject == own->query.subject)
                                                    own->first_seq = message.place().stream_seq;
                                                });
  own->reader->read(1, std::nullopt, [this, own, copied_seq](const Result<void>& result) {
    if (result.ok())
      origins_.answer_query(front_.account(), stream_, own->query,
                            own->first_seq != 0 ? own->first_seq : copied_seq + 1, copied_seq,
                            front_.reactor().now_ns());
    own->reader->close();
    running_.erase(own);
  });
}

}  // namespace pipit::fronts
