//! The service over sockets, with a closed connection and the control API.

use std::sync::Arc;

use metafs_tablestore::proto;
use metafs_tablestore_emulator::Service;
use metafs_tablestore_emulator::server::{control_router, serve};
use metafs_tablestore_emulator::service::{Settings, system_clock};
use metafs_tablestore_emulator::store::Memory;
use prost::Message;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::common::Caller;

struct RunningServer {
    endpoint: String,
    control: String,
    http: reqwest::Client,
    stop: Option<oneshot::Sender<()>>,
    server: tokio::task::JoinHandle<()>,
}

async fn start() -> RunningServer {
    let service =
        Service::start(Settings::default(), Box::new(Memory::default()), system_clock()).unwrap();
    let service = Arc::new(service);
    let port = || async { TcpListener::bind(("127.0.0.1", 0)).await.unwrap() };
    let (listener, control) = (port().await, port().await);
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let control_endpoint = format!("http://{}", control.local_addr().unwrap());
    let (stop, stopped) = oneshot::channel();
    let server = tokio::spawn(serve(listener, None, service.clone(), async {
        let _ = stopped.await;
    }));
    let router = control_router(service);
    tokio::spawn(async move { axum::serve(control, router).await });
    RunningServer {
        endpoint,
        control: control_endpoint,
        http: metafs_tls::http_client().build().unwrap(),
        stop: Some(stop),
        server,
    }
}

impl RunningServer {
    async fn list(&self) -> reqwest::Result<proto::ListTableResponse> {
        // The caller signs with the time of the system.
        let signer = Caller::new();
        signer.advance(system_clock()() - crate::common::START);
        let parts = signer.parts("ListTable", &[], &[]);
        let url = format!("{}/ListTable", self.endpoint);
        let response = self.http.post(url).headers(parts.headers).send().await?;
        assert_eq!(response.status(), 200);
        Ok(proto::ListTableResponse::decode(response.bytes().await?).unwrap())
    }

    async fn faults(&self, plan: Value) {
        let url = format!("{}/faults", self.control);
        let response = self.http.put(url).json(&plan).send().await.unwrap();
        assert_eq!(response.status(), 204);
    }
}

#[tokio::test]
async fn faults_and_counters_work_over_http() {
    let mut running = start().await;
    running.list().await.unwrap();
    running
        .faults(json!({"rules": [{"kind": "cutBefore", "operations": ["ListTable"], "times": 1}]}))
        .await;
    running.list().await.unwrap_err();
    running.list().await.unwrap();
    let url = |path: &str| format!("{}/{path}", running.control);
    let counts: Value =
        running.http.get(url("counters")).send().await.unwrap().json().await.unwrap();
    assert_eq!(counts["ListTable"]["requests"], 3);
    assert_eq!(counts["ListTable"]["faults"], 1);
    let metrics = running.http.get(url("metrics")).send().await.unwrap().text().await.unwrap();
    assert!(metrics.contains("tablestore_emulator_requests_total{operation=\"ListTable\"} 3"));
    let plan: Value = running.http.get(url("faults")).send().await.unwrap().json().await.unwrap();
    assert_eq!(plan["rules"][0]["times"], 0);
    running.http.delete(url("faults")).send().await.unwrap();
    running.http.delete(url("counters")).send().await.unwrap();
    let damage = json!({"table": "none", "primaryKey": [1]});
    let response = running.http.post(url("damage")).json(&damage).send().await.unwrap();
    assert_eq!(response.status(), 404);
    running.stop.take().unwrap().send(()).unwrap();
    running.server.await.unwrap();
}

#[tokio::test]
async fn bodies_over_the_limit_are_rejected() {
    let running = start().await;
    let body = vec![0_u8; 20 << 20];
    let response =
        running.http.post(format!("{}/PutRow", running.endpoint)).body(body).send().await;
    assert_eq!(response.unwrap().status(), 413);
    let body = vec![0_u8; 40 << 20];
    running.http.post(format!("{}/PutRow", running.endpoint)).body(body).send().await.unwrap_err();
}
