// node counting_glide.js plain|cluster ADDRESS: see tests/integration/clients/counting_clients.py.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { GlideClient, GlideClusterClient } = require('@valkey/valkey-glide');

async function main() {
  const [role, address] = process.argv.slice(2);
  const [host, port] = address.split(':');
  const client = await (role === 'cluster' ? GlideClusterClient : GlideClient).createClient({
    addresses: [{ host, port: Number(port) }],
    credentials: { password: process.env.PASSWORD },
    requestTimeout: 5000, // the default of 250 ms is too short for a loaded host
  });
  for (;; await sleep(20)) {
    try {
      console.log('ok', await client.incr(`n${process.pid}`));
    } catch (error) {
      console.log('error', String(error).replaceAll('\n', ' '));
    }
  }
}

main();
