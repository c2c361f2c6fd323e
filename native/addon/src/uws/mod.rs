//! Corrects faults of uWebSockets.js that it has no option for, by replacing functions that it imports.
//!
//! | module | fault |
//! |---|---|
//! | `reads` | It ignores a pause. It refuses HTTP/1.0 and full URLs. |
//! | `headers` | It cuts bytes above 0x7f off the ends of a header's value. It hides the headers after one without a name. |
//! | `sends` | It sends each TLS record in a TCP segment of its own. |

mod headers;
mod imports;
mod reads;
mod sends;

use napi_derive::napi;

use crate::guard;

/// Applies all corrections. uWebSockets.js must be loaded. Idempotent.
#[napi]
pub fn correct_uws() -> napi::Result<()> {
    guard::sync(|| {
        reads::correct()?;
        sends::correct()?;
        headers::correct()
    })
}
