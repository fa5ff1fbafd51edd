//! Keeps the text of a peer from acting on a log or a terminal.

/// Returns `text` with `?` for each character that begins a line, controls a terminal, or changes the direction of
/// writing. Only hawser-openraft of the same release may call this function.
#[must_use]
pub fn clean(text: &str) -> String {
    let is_harmful = |character: char| {
        character.is_control()
            || matches!(character, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    text.replace(is_harmful, "?")
}
