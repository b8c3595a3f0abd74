// Client-side caching: node caching.js MODULE HOST PORT [cluster]. node-redis has a built-in cache.
// With ioredis the application keeps the cache and receives invalidations on a second connection.
'use strict';
const assert = require('node:assert/strict');

const [moduleName, host, port, kind] = process.argv.slice(2);
const KEYS = Array.from({ length: 300 }, (_, i) => `k:${i}`);

async function until(condition, what) {
  for (let i = 0; i < 1000; i++) {
    if (await condition()) return;
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  assert.fail(`waited in vain: ${what}`);
}

/// Returns [get(key), set(key, value), hits(), close()].
async function nodeRedis() {
  const redis = require(moduleName);
  const Cache = kind === 'cluster' ? redis.BasicPooledClientSideCache : redis.BasicClientSideCache;
  const cache = new Cache({ ttl: 0, maxEntries: 0 });
  const socket = { host, port: Number(port), reconnectStrategy: false };
  const client = kind === 'cluster'
    ? redis.createCluster({ RESP: 3, rootNodes: [{ socket }], clientSideCache: cache })
    : redis.createClient({ RESP: 3, socket, clientSideCache: cache });
  const writer = redis.createClient({ socket });
  await Promise.all([client.connect(), writer.connect()]);
  return [(key) => client.get(key), (key, value) => writer.set(key, value),
          () => cache.stats().hitCount, () => Promise.all([client.close(), writer.close()])];
}

async function ioredis() {
  const { Redis } = require(moduleName);
  const options = { host, port: Number(port), protocol: 2 };
  const [client, writer, listener] = [1, 2, 3].map(() => new Redis(options));
  const kept = new Map();
  let hits = 0;
  listener.on('message', (_, keys) => {
    if (keys === null) kept.clear();
    else for (const key of [keys].flat()) kept.delete(key.toString());
  });
  const id = await listener.client('ID');
  await listener.subscribe('__redis__:invalidate');
  await client.client('TRACKING', 'ON', 'REDIRECT', id);
  const get = async (key) => {
    if (kept.has(key)) {
      hits++;
      return kept.get(key);
    }
    kept.set(key, await client.get(key));
    return kept.get(key);
  };
  return [get, (key, value) => writer.set(key, value), () => hits,
          () => [client, writer, listener].forEach((one) => one.disconnect())];
}

async function main() {
  const [get, set, hits, close] = await (moduleName.startsWith('redis') ? nodeRedis() : ioredis());
  for (let round = 0; round < 10; round++) {
    await Promise.all(KEYS.map((key) => set(key, `${key} ${round}`)));
    const isNew = (value, i) => value === `${KEYS[i]} ${round}`;
    await until(async () => (await Promise.all(KEYS.map(get))).every(isNew), 'the new values');
    // In a quorum pool, the slowest replica may invalidate a new value once more.
    await until(async () => {
      const before = await hits();
      assert.ok((await Promise.all(KEYS.map(get))).every(isNew));
      return await hits() === before + KEYS.length;
    }, 'the cache to answer all reads');
  }
  await close();
}

main().catch((problem) => {
  console.error(problem);
  process.exit(1);
});
