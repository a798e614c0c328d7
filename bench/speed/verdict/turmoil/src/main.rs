//! The ring of ../ring.mjs on turmoil: `ring SEEDS TICK_MS`. It prints its CPU time and its messages as JSON.
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const PORT: u16 = 7000;
static MESSAGES: AtomicU64 = AtomicU64::new(0);

/// Pings the host `next` every 50 ms, and responds to each ping.
async fn serve(next: &str) -> turmoil::Result {
    let socket = turmoil::net::UdpSocket::bind(("0.0.0.0", PORT)).await?;
    let next = (turmoil::lookup(next), PORT).into();
    let mut timer = tokio::time::interval(Duration::from_millis(50));
    let mut buffer = [0; 4];
    loop {
        let (message, to) = tokio::select! {
            biased;
            _ = timer.tick() => (b"ping", next),
            received = socket.recv_from(&mut buffer) => match &buffer {
                b"ping" => (b"pong", received?.1),
                _ => continue,
            },
        };
        socket.send_to(message, to).await?;
        MESSAGES.fetch_add(1, Relaxed);
    }
}

fn simulate(seed: u64, tick_ms: u64) -> turmoil::Result {
    let mut sim = turmoil::Builder::new()
        .rng_seed(seed)
        .tick_duration(Duration::from_millis(tick_ms))
        .max_message_latency(Duration::from_millis(5))
        .build();
    for (name, next) in [("a", "b"), ("b", "c"), ("c", "a")] {
        sim.host(name, move || serve(next));
    }
    for now_ms in (0..10_000).step_by(tick_ms as usize) {
        match now_ms {
            2000 => sim.partition("a", "b"),
            3000 => sim.repair("a", "b"),
            5000 => sim.crash("c"),
            6000 => sim.bounce("c"),
            _ => {}
        }
        sim.step()?;
    }
    Ok(())
}

fn main() -> turmoil::Result {
    let args: Vec<String> = std::env::args().collect();
    let [_, seeds, tick_ms] = &args[..] else {
        return Err("usage: ring SEEDS TICK_MS".into());
    };
    for seed in 1..=seeds.parse()? {
        simulate(seed, tick_ms.parse()?)?;
    }
    let cpu_seconds = cpu_time::ProcessTime::now().as_duration().as_secs_f64();
    let messages = MESSAGES.load(Relaxed);
    println!(r#"{{"cpuSeconds":{cpu_seconds},"messages":{messages}}}"#);
    Ok(())
}
