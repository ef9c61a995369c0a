//! Clients that repeat one call with changing paths.

use std::rc::Rc;

use super::CLIENTS;
use crate::rpc::connection::{Destination, OperationSource};
use crate::rpc::requests::{Method, put_text};

pub struct Calls<P> {
    client: u64,
    count: u64,
    method: Rc<Method>,
    put_path: P,
}

/// Clients that make `count` calls together. `put_path` gets the number of each call.
pub fn clients<P>(method: Method, count: u64, put_path: P) -> Vec<Calls<P>>
where
    P: Fn(u64, &mut Vec<u8>) + Copy,
{
    let method = Rc::new(method);
    (0..CLIENTS).map(|client| Calls { client, count, method: method.clone(), put_path }).collect()
}

impl<P: Fn(u64, &mut Vec<u8>)> OperationSource for Calls<P> {
    fn first_call(&self, number: u64, request: &mut Vec<u8>) -> Option<(Rc<Method>, Destination)> {
        let number = number * CLIENTS + self.client;
        (number < self.count).then(|| {
            put_text(request, 1, |out| (self.put_path)(number, out));
            self.method.put_rest(request);
            (Rc::clone(&self.method), Destination::Active)
        })
    }

    fn next_call(
        &self,
        _: u64,
        _: u8,
        _: &[u8],
        _: &mut Vec<u8>,
    ) -> anyhow::Result<Option<(Rc<Method>, Destination)>> {
        Ok(None)
    }
}
