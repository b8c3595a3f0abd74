// node counting.js MODULE master|replica|cluster ADDRESS…: see counting_clients.py.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');

const [moduleName, role, ...addresses] = process.argv.slice(2);
const library = require(moduleName);
const nodes = addresses.map((one) => ({ host: one.split(':')[0], port: Number(one.split(':')[1]) }));
const { PASSWORD: password, SENTINEL_PASSWORD: sentinelPassword } = process.env;
const name = 'mymaster';

function ioredis() {
  if (role === 'cluster') return new library.Cluster(nodes, { redisOptions: { password } });
  return new library({ sentinels: nodes, name, password, sentinelPassword, role: role === 'replica' ? 'slave' : role });
}

function nodeRedis() {
  if (role === 'cluster') return library.createCluster({ rootNodes: nodes.map((socket) => ({ socket })), defaults: { password } });
  return library.createSentinel({
    name,
    sentinelRootNodes: nodes,
    nodeClientOptions: { password },
    // node-redis 5.8 hangs if any server resets the connection during CLIENT SETINFO.
    sentinelClientOptions: { password: sentinelPassword, disableClientInfo: moduleName === 'redis5' },
    replicaPoolSize: role === 'replica' ? 1 : 0,
  });
}

async function main() {
  const isIoredis = moduleName.startsWith('ioredis');
  const client = isIoredis ? ioredis() : nodeRedis();
  client.on('error', () => {});
  if (!isIoredis) await client.connect();
  for (;; await sleep(20)) {
    try {
      console.log('ok', await (role === 'replica' ? client.get('k') : client.incr(`n${process.pid}`)));
    } catch (error) {
      console.log('error', String(error).replaceAll('\n', ' '));
    }
  }
}

main();
