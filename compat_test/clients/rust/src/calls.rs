//! Makes the calls that the lines of standard input ask for: see ../README.md.

use std::io;

use redis::{Client, Connection, ConnectionLike, RedisResult};

use crate::{call, client, throttle, Outcome};

fn ask(connection: &mut Connection, way: &str, key: &str, max_burst: usize, calls: usize) -> RedisResult<Vec<Vec<i64>>> {
    let mut pipeline = redis::pipe();
    if way == "single" {
        return Ok(vec![throttle(connection, key, max_burst)?]);
    } else if way == "transaction" {
        pipeline.atomic();
    }
    for _ in 0..calls {
        pipeline.add_command(call(key, max_burst));
    }
    pipeline.query(connection)
}

/// A Connection never reconnects, so the application must replace it.
fn reopen(client: &Client, connection: &mut Connection) -> RedisResult<()> {
    if !connection.is_open() {
        *connection = client.get_connection()?;
    }
    Ok(())
}

pub fn make() -> Outcome {
    let client = client()?;
    let mut connection = client.get_connection()?;
    for line in io::stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split(' ').collect();
        let (max_burst, calls) = (words[2].parse()?, words[3].parse()?);
        match reopen(&client, &mut connection).and_then(|()| ask(&mut connection, words[0], words[1], max_burst, calls)) {
            Ok(replies) => println!("{}", replies.iter().filter(|reply| reply[0] == 0).count()),
            Err(error) => println!("0 {error}"),
        }
    }
    Ok(())
}
