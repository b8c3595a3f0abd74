// A cluster client with default settings: node cluster.js MODULE HOST PORT. For each line of its
// input it writes and reads 400 keys, and prints "ok" or the error.
'use strict';
const assert = require('node:assert/strict');
const readline = require('node:readline');

const [moduleName, host, port] = process.argv.slice(2);
const library = require(moduleName);

async function main() {
  const isIoredis = moduleName.startsWith('ioredis');
  const client = isIoredis
    ? new library.Cluster([{ host, port: Number(port) }])
    : library.createCluster({ rootNodes: [{ url: `redis://${host}:${port}` }] });
  client.on('error', () => {});
  if (!isIoredis) await client.connect();
  for await (const value of readline.createInterface({ input: process.stdin })) {
    const keys = Array.from({ length: 400 }, (_, i) => `${moduleName}:${i}`);
    try {
      await Promise.all(keys.map(async (key) => {
        const [, read] = await Promise.all([client.set(key, value), client.get(key)]);
        assert.equal(read, value);
      }));
      console.log('ok');
    } catch (error) {
      console.log(String(error).replaceAll('\n', ' '));
    }
  }
  process.exit(0);
}

main();
