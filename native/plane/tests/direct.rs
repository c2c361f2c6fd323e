//! Calls and tunnels reach admitted nodes, also those that are no peers.

mod support;

use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;
use std::time::Duration;

use support::{Node, Setup};

fn pair() -> (Node, Node) {
    let (first, second) = (Setup::new(1, 0).start(), Setup::new(2, 0).start());
    first.plane.set_admitted(second.id(), true);
    second.plane.set_admitted(first.id(), true);
    (first, second)
}

fn call(from: &Node, to: &Node) -> Result<Vec<u8>, String> {
    let info = to.info();
    let calling = from
        .plane
        .call(&info, b"ping".to_vec(), Duration::from_secs(30));
    from.block_on(calling).map_err(|error| error.to_string())
}

#[test]
fn a_call_is_answered_only_for_an_admitted_node() {
    let (first, second) = pair();
    assert!(
        call(&first, &second).is_err_and(|why| why.contains("no calls")),
        "without a handler"
    );
    second.plane.set_services(|services| {
        services.calls = Some(Arc::new(|from, message| {
            Box::pin(async move { Some([message, from.to_string().into_bytes()].concat()) })
        }));
    });
    assert_eq!(
        call(&first, &second),
        Ok(format!("ping{}", first.id()).into_bytes())
    );
    second.plane.set_admitted(first.id(), false);
    assert!(call(&first, &second).is_err());
}

#[test]
fn a_tunnel_carries_both_directions_and_refuses_as_postgres_would() {
    let (first, second) = pair();
    let folder = tempfile::tempdir().expect("a folder");
    let (near, far) = (folder.path().join("near"), folder.path().join("far"));
    let tunnel = Some((near.as_path(), second.info()));
    first.plane.set_tunnel(tunnel).expect("a tunnel");
    let exchange = |sent: &[u8]| {
        let mut client = UnixStream::connect(&near).expect("a connection");
        client.write_all(sent).expect("written");
        client.shutdown(std::net::Shutdown::Write).expect("ended");
        let mut answer = Vec::new();
        client.read_to_end(&mut answer).expect("an answer");
        answer
    };

    let refusal = String::from_utf8_lossy(&exchange(b"startup")).into_owned();
    assert!(refusal.starts_with('E') && refusal.contains("C57P03\0"));
    assert!(refusal.contains("does not run the database"), "{refusal}");

    let server = UnixListener::bind(&far).expect("a server");
    second
        .plane
        .set_services(|services| services.postgres = Some(far));
    let echo = std::thread::spawn(move || {
        let (mut connection, _) = server.accept().expect("a client");
        let mut all = Vec::new();
        connection.read_to_end(&mut all).expect("a request");
        connection.write_all(&all).expect("written");
        server
    });
    let large: Vec<u8> = (0..3_000_000_u32).map(|i| (i % 251) as u8).collect();
    assert!(exchange(&large) == large);
    let server = echo.join().expect("the server ends");

    let mut client = UnixStream::connect(&near).expect("a connection");
    let (mut served, _) = server.accept().expect("a client");
    let mut moved = second.info();
    moved
        .addresses
        .push(("127.0.0.2".into(), second.plane.address().port()));
    let tunnel = Some((near.as_path(), moved));
    first.plane.set_tunnel(tunnel).expect("a tunnel");
    served.write_all(b"!").expect("written");
    let kept = client.read_exact(&mut [0]);
    kept.expect("a further address ends no connection");

    first.plane.set_tunnel(None).expect("no tunnel");
    assert!(!near.exists());
}
