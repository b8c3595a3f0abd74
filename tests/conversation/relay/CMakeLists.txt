quorate_test_program(relay_conversations run_conversations.cpp stage.cpp notation.cpp sync_answers.cpp
  stats_words.cpp replicas.cpp rule_words.cpp shard_words.cpp HEADERS relay)
target_link_libraries(relay_conversations PRIVATE relay_loop)
add_test(NAME conversation/relay COMMAND relay_conversations ${CMAKE_CURRENT_SOURCE_DIR})
