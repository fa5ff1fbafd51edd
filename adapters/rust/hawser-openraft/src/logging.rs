//! Writes to the log of the crate `hawser`.

/// Refuses calls, and writes the log to stderr.
pub(crate) struct DefaultHandler;
impl hawser::Handler for DefaultHandler {}

/// Writes a warning to stderr. Never blocks.
pub(crate) fn warn(text: &str) {
    hawser::Handler::log(&DefaultHandler, 1, text);
}
