leaf_cold += files('hub_lookup.cc', 'hub_streams.cc', 'outbox.cc', 'outbox_aside.cc', 'outbox_batches.cc',
  'outbox_batching.cc', 'outbox_delivery.cc', 'outbox_lookup.cc', 'outbox_marks.cc', 'outbox_window.cc', 'part.cc',
  'outbox_bound.cc', 'reply_filter.cc', 'sent_bound.cc', 'subject_search.cc')
