# Builds and installs hawser-bench, hawser-card, hawser-streamdump and hawser-kv.

add_subdirectory(bench EXCLUDE_FROM_ALL)

# hawser_program(TARGET SOURCE...): creates a program from one translation unit.
function(hawser_program target)
  add_executable(${target} ${ARGN})
  hawser_compile(${target})
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE BATCH UNITY_BUILD_BATCH_SIZE 0)
  target_compile_definitions(${target} PRIVATE HAWSER_VERSION="${PROJECT_VERSION}")
  target_link_libraries(${target} PRIVATE hawser ${private_absl} absl::flags absl::flags_parse
    absl::flags_usage protobuf::libprotobuf Threads::Threads)
  if(HAWSER_INSTALL)
    hawser_install_program(${target} ${target})
  endif()
endfunction()

hawser_glob(streamdump_sources tools/streamdump/*.cc)
hawser_program(hawser-streamdump ${streamdump_sources} codec/msgapp_v2.cc)

if(hawser_with_admin AND hawser_with_libraft)
  hawser_glob(kv_sources tools/flags/*.cc tools/kv_demo/*.cc)
  hawser_generate(kv_sources "" tools/kv_demo/kv.proto)
  hawser_program(hawser-kv ${kv_sources})
  target_link_libraries(hawser-kv PRIVATE hawser_raft hawser_admin)
endif()

if(HAWSER_INSTALL)
  set_target_properties(replicate PROPERTIES EXCLUDE_FROM_ALL OFF)
  hawser_install_program(replicate hawser-bench)
  install(PROGRAMS bench/report.py DESTINATION ${CMAKE_INSTALL_DATADIR}/hawser/bench)
  install(FILES bench/plots.py DESTINATION ${CMAKE_INSTALL_DATADIR}/hawser/bench)
endif()

if(HAWSER_INSTALL AND HAWSER_RDMA)
  set(VERSION ${PROJECT_VERSION})
  set(card_program ${CMAKE_CURRENT_BINARY_DIR}/hawser-card)
  configure_file(tools/card/hawser_card.sh ${card_program} @ONLY)
  install(PROGRAMS ${card_program} TYPE BIN)
  hawser_install_man_page(hawser-card ${card_program} ${card_program})
  # hawser-card finds the library relative to its own path.
  set_target_properties(hawser_card PROPERTIES EXCLUDE_FROM_ALL OFF)
  install(TARGETS hawser_card DESTINATION ${CMAKE_INSTALL_BINDIR}/../lib/hawser)
endif()
