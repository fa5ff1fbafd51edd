//! Declares functions that an older shared library with the same SONAME lacks.
//!
//! Rust binds all symbols when a program starts. With such a library, the loader would end the program before
//! the crate `hawser` can say what is wrong. These functions are therefore looked up at their first call.

#[cfg(not(hawser_shared))]
macro_rules! functions {
    ($($declarations:tt)*) => {
        extern "C" { $($declarations)* }
    };
}

#[cfg(hawser_shared)]
macro_rules! functions {
    ($(pub fn $name:ident($($parameter:ident: $kind:ty),* $(,)?) $(-> $result:ty)?;)*) => {$(
        /// # Safety
        ///
        /// The arguments must be as hawser.h describes them.
        pub unsafe extern "C" fn $name($($parameter: $kind),*) $(-> $result)? {
            type Function = unsafe extern "C" fn($($kind),*) $(-> $result)?;
            static FUNCTION: std::sync::OnceLock<Function> = std::sync::OnceLock::new();
            let function = FUNCTION.get_or_init(|| {
                std::mem::transmute::<*mut std::ffi::c_void, Function>($crate::late::find(stringify!($name)))
            });
            function($($parameter),*)
        }
    )*};
}

pub(crate) use functions;

/// Returns true if the library has the function `name` of this crate. A static library has all of them.
#[must_use]
pub fn library_has(name: &str) -> bool {
    !cfg!(hawser_shared) || !address_of(name).is_null()
}

fn address_of(name: &str) -> *mut std::ffi::c_void {
    let terminated = format!("{name}\0");
    // SAFETY: the name ends with a 0.
    unsafe { libc::dlsym(libc::RTLD_DEFAULT, terminated.as_ptr().cast()) }
}

/// Returns the address of a function of the library. Ends the program if there is none, as the loader would.
/// The crate `hawser` rejects such a library before it calls one of these functions.
#[cfg(hawser_shared)]
pub(crate) fn find(name: &str) -> *mut std::ffi::c_void {
    let address = address_of(name);
    let version = env!("CARGO_PKG_VERSION");
    assert!(!address.is_null(), "libhawser_c is too old to have {name}; install Hawser {version} or later");
    address
}
