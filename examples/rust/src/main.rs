//! This axum application limits its routes with the stock Redis client, redis-rs. Start it with `cargo run`.
//!
//! It uses cluster mode, where a planned failover causes no error. On the standalone port, redis-rs would fail one call
//! on each connection. The client therefore works only with a cluster. To try it on your laptop, make the server a
//! cluster of one node:
//!
//! ```sh
//! cellserver --bind 127.0.0.1 --cluster-enabled yes --cluster-nodes 127.0.0.1:6379
//! ```

use axum::extract::{ConnectInfo, Request, State};
use axum::http::{header::RETRY_AFTER, HeaderMap, StatusCode};
use axum::middleware::{from_fn_with_state, Next};
use axum::response::{IntoResponse, Response};
use axum::{routing::get, Router};
use ipnet::IpNet;
use redis::cluster::{ClusterClient, ClusterConfig};
use redis::cluster_async::ClusterConnection;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::{env, error::Error, sync::LazyLock, time::Duration};
use tokio::sync::watch;

// List your proxies' networks, as in 10.0.0.0/24,10.0.1.5/32. An empty value means that there is no proxy.
static PROXIES: LazyLock<Option<Vec<IpNet>>> = LazyLock::new(|| {
    let list = env::var("TRUSTED_PROXIES").ok()?;
    Some(list.split_terminator(',').map(|net| net.trim().parse().expect("a network in TRUSTED_PROXIES")).collect())
});

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    LazyLock::force(&PROXIES);
    // List the nodes with their ordinary ports, and with commas between them. With the Helm chart, list only
    // cellserver:6379.
    let nodes = env::var("CELLSERVER_NODES").unwrap_or("127.0.0.1:6379".into());
    let mut builder = ClusterClient::builder(nodes.split(',').map(|node| format!("redis://{}", node.trim())))
        .connection_timeout(Duration::from_secs(1))
        .response_timeout(Duration::from_secs(1)); // for a whole call, with its retries
    if let Ok(user) = env::var("CELLSERVER_USER") {
        builder = builder.username(user);
    }
    if let Ok(password) = env::var("CELLSERVER_PASSWORD") {
        builder = builder.password(password);
    }
    let client = builder.build()?;
    // During an outage, start anyway, and let the check continue in the background.
    let _ = tokio::time::timeout(Duration::from_secs(2), tokio::spawn(check_login(client.clone()))).await;

    let app = Router::new()
        .route("/", get(|| async { "hello" }))
        .route_layer(from_fn_with_state(stay_connected(client), limit));
    let address = env::var("LISTEN_ADDRESS").unwrap_or("127.0.0.1:8000".into());
    let listener = tokio::net::TcpListener::bind(address).await?;
    axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).await?;
    Ok(())
}

async fn limit(
    State(cellserver): State<watch::Receiver<ClusterConnection>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let Some(client) = client_address(peer.ip().to_canonical(), request.headers()) else {
        eprintln!("the request came through the proxy {}; list it in TRUSTED_PROXIES", peer.ip());
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    // To count by user, put the user's ID in the key.
    let key = match client {
        IpAddr::V4(ip) => format!("api:{ip}"),
        // An IPv6 client can use any address in its /64.
        IpAddr::V6(ip) => format!("api:{}/64", Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64)),
    };
    let mut connection = cellserver.borrow().clone();
    // Each caller may make 16 requests at once, and after that 30 every 60 seconds.
    let reply = redis::cmd("CL.THROTTLE")
        .arg(key)
        .arg(&[15, 30, 60])
        .query_async::<[i64; 5]>(&mut connection)
        .await;
    match reply {
        Ok([0, ..]) => next.run(request).await,
        Ok([_, _, _, retry_after, _]) => {
            (StatusCode::TOO_MANY_REQUESTS, [(RETRY_AFTER, retry_after)]).into_response()
        }
        Err(error) if is_mistake(&error) => {
            eprintln!("cellserver rejects the call: {error}");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
        Err(error) => {
            // Alert on this line, because no limit applies meanwhile. To refuse the request instead, return
            // StatusCode::SERVICE_UNAVAILABLE.into_response().
            eprintln!("rate limit not checked, so the request passes: {error}");
            next.run(request).await
        }
    }
}

// This returns None behind a proxy that is not listed, where all callers would share one limit.
fn client_address(mut ip: IpAddr, headers: &HeaderMap) -> Option<IpAddr> {
    let Some(proxies) = &*PROXIES else {
        let is_internal = match ip {
            IpAddr::V4(ip) => {
                ip.is_private() || ip.is_loopback() || ip.is_link_local() || matches!(ip.octets(), [100, 64..128, ..])
            }
            IpAddr::V6(ip) => ip.is_unique_local() || ip.is_loopback() || ip.is_unicast_link_local(),
        };
        return (!is_internal || !headers.contains_key("x-forwarded-for")).then_some(ip);
    };
    let hops = headers.get_all("x-forwarded-for").iter().flat_map(|line| line.as_bytes().split(|&byte| byte == b','));
    for hop in hops.rev().map_while(|hop| str::from_utf8(hop).ok()?.trim().parse::<IpAddr>().ok()) {
        if proxies.iter().any(|proxy| proxy.contains(&ip)) {
            ip = hop.to_canonical();
        }
    }
    Some(ip)
}

// A mistake in the setup is not an outage.
fn is_mistake(error: &redis::RedisError) -> bool {
    ["WRONGPASS", "NOAUTH", "NOPERM", "DENIED", "unknown command", "cluster support disabled", "Parse"]
        .iter()
        .any(|text| error.to_string().contains(text) || error.code() == Some(text))
}

// To a request, a rejected login looks like an outage, so check the login until it has worked once.
async fn check_login(client: ClusterClient) {
    while let Err(error) = client.get_async_connection().await {
        if is_mistake(&error) {
            eprintln!("the server rejects the connection: {error}");
            std::process::exit(1);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

// redis-rs does not look for a new master after a timeout, so replace a connection that has gone silent. A master that
// hangs or has lost power does not close its connections, so without this function, redis-rs would keep sending every
// call to that master.
fn stay_connected(client: ClusterClient) -> watch::Receiver<ClusterConnection> {
    let pending = client.get_pending_async_connection_with_config(ClusterConfig::new());
    let (current, receiver) = watch::channel(pending);
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let mut connection = current.borrow().clone();
            if redis::cmd("PING").exec_async(&mut connection).await.is_err()
                && let Ok(fresh) = client.get_async_connection().await
            {
                current.send_replace(fresh);
            }
        }
    });
    receiver
}
