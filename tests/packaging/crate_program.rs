//! Creates a node with the options in the argument, and keeps it until the input ends.

use std::ffi::CString;

fn main() {
    let options = CString::new(std::env::args().nth(1).unwrap()).unwrap();
    // SAFETY: the options end with a 0, and there is no buffer for an error.
    let node = unsafe { hawser_sys::hawser_create(options.as_ptr(), std::ptr::null_mut(), 0) };
    assert!(!node.is_null());
    println!("created");
    std::io::stdin().lines().for_each(drop);
    // SAFETY: nothing else uses the node.
    unsafe { hawser_sys::hawser_destroy(node) };
}
