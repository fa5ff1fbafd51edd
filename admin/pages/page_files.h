#ifndef HAWSER_ADMIN_PAGES_PAGE_FILES_H_
#define HAWSER_ADMIN_PAGES_PAGE_FILES_H_

// The style sheet (page_files.cc) and the script (page_script.cc) of the status page.

namespace hawser::admin {

extern const char kStyleSheet[];
extern const char kScript[];

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_PAGE_FILES_H_
