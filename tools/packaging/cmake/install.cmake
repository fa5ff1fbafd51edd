# Installs the libraries, the headers, hawserctl, and the packages for CMake and pkg-config.

include(GNUInstallDirs)

get_property(libraries DIRECTORY PROPERTY hawser_libraries)
install(TARGETS ${libraries} EXPORT hawserTargets INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY ${hawser_include}/hawser DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
if(TARGET hawserctl)
  if(BUILD_SHARED_LIBS)
    file(RELATIVE_PATH to_libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
    set_property(TARGET hawserctl APPEND PROPERTY INSTALL_RPATH "$ORIGIN/${to_libraries}")
  endif()
  install(TARGETS hawserctl)
endif()

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/hawser)
set(VERSION ${PROJECT_VERSION})
configure_file(${CMAKE_CURRENT_LIST_DIR}/built_with_cmake.cmake.in package/hawserConfig.cmake @ONLY)
configure_file(${CMAKE_CURRENT_LIST_DIR}/hawserConfigVersion.cmake.in
  package/hawserConfigVersion.cmake @ONLY)
install(EXPORT hawserTargets NAMESPACE hawser:: DESTINATION ${package})
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/package/ DESTINATION ${package})
install(FILES ${CMAKE_CURRENT_LIST_DIR}/dependencies.cmake DESTINATION ${package})

# The crate hawser-sys reads these files in the build directory.
set(pkg_config ${CMAKE_CURRENT_BINARY_DIR}/lib/pkgconfig)
set(arguments --version ${PROJECT_VERSION} --prefix ${CMAKE_INSTALL_PREFIX}
  --libdir ${CMAKE_INSTALL_FULL_LIBDIR} --includedir ${CMAKE_INSTALL_FULL_INCLUDEDIR})
if(BUILD_SHARED_LIBS)
  list(APPEND arguments --shared)
endif()
if(NOT hawser_with_admin)
  list(APPEND arguments --missing hawser-admin)
endif()
if(NOT hawser_with_libraft)
  list(APPEND arguments --missing hawser-raft)
endif()
add_custom_target(hawser_pkg_config ALL
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${pkg_config}
  COMMAND Python3::Interpreter ${hawser_tree}/tools/packaging/pkg_config.py --out ${pkg_config}
          ${arguments}
  VERBATIM)
install(DIRECTORY ${pkg_config} DESTINATION ${CMAKE_INSTALL_LIBDIR})
