// ioredis, node-redis and BullMQ for ../applications.py, which describes the command line.
'use strict';
const { createRequire } = require('node:module');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

const [name, role, discovery, key, ...addresses] = process.argv.slice(2);
const nodes = addresses.map((one) => one.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const folder = name === 'BullMQ' ? 'suites/applications' : 'integration/clients';
const load = createRequire(`${__dirname}/../../../tests/${folder}/package.json`);
const SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
const jobs = `${key}:jobs`;
const sentinelOptions = { sentinels: nodes, name: 'mymaster' };

const note = (kind, text) => console.log(`> ${kind} ${text}`);
const logged = (error) => note('logged', error);

async function attempt(action) {
  try {
    await action();
  } catch (error) {
    note('exception', `${error.constructor.name}: ${error.message}`);
    await sleep(1000);
  }
}

async function popForEver(pop) {
  for (;;) await attempt(async () => note('got', await pop()));
}

function ioredis(Redis) {
  const client = discovery === 'cluster' ? new Redis.Cluster(nodes)
    : new Redis(discovery === 'sentinel' ? sentinelOptions : nodes[0]);
  client.on('error', logged).defineCommand('pushByScript', { numberOfKeys: 1, lua: SCRIPT });
  const twice = async (batch, number) => {
    for (const [error] of await batch.rpush(key, number).rpush(key, number).exec()) if (error) throw error;
  };
  return {
    write: (number) => client.rpush(key, number),
    pipeline: (number) => twice(client.pipeline(), number),
    transaction: (number) => twice(client.multi(), number),
    script: (number) => client.pushByScript(key, number),
    job: (number) => client.rpush(jobs, number),
    message: (number) => client.publish(key, number),
    work: () => popForEver(async () => (await client.blpop(jobs, 0))[1]),
    subscribe: () => client.on('message', (_, number) => note('got', number)).subscribe(key),
  };
}

async function nodeRedis(redis) {
  const client = {
    direct: () => redis.createClient({ socket: nodes[0] }),
    sentinel: () => redis.createSentinel({ name: 'mymaster', sentinelRootNodes: nodes }),
    cluster: () => redis.createCluster({ rootNodes: nodes.map((socket) => ({ socket })) }),
  }[discovery]();
  await client.on('error', logged).connect();
  const twice = (number) => client.multi().rPush(key, number).rPush(key, number);
  return {
    write: (number) => client.rPush(key, number),
    pipeline: (number) => twice(number).execAsPipeline(),
    transaction: (number) => twice(number).exec(),
    script: (number) => client.eval(SCRIPT, { keys: [key], arguments: [number] }),
    job: (number) => client.rPush(jobs, number),
    message: (number) => client.publish(key, number),
    work: () => popForEver(async () => (await client.blPop(jobs, 0)).element),
    subscribe: () => client.subscribe(key, (number) => note('got', number)),
  };
}

function bullmq({ Queue, Worker }) {
  const { Cluster } = load('ioredis');
  const connection = discovery === 'cluster' ? new Cluster(nodes)
    : discovery === 'sentinel' ? sentinelOptions : nodes[0];
  const queue = role === 'send' && new Queue(key, { connection }).on('error', logged);
  return {
    job: (number) => queue.add('note', { number }),
    work: () => new Worker(key, async (job) => note('got', job.data.number), { connection }).on('error', logged),
  };
}

async function main() {
  const [library, use] = {
    ioredis: ['ioredis6', ioredis], 'node-redis': ['redis6', nodeRedis], BullMQ: ['bullmq', bullmq],
  }[name];
  note('version', load(`./node_modules/${library}/package.json`).version);
  const actions = await use(load(library));
  if (role !== 'send') return actions[role]();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [operation, number] = line.split(' ');
    await attempt(() => actions[operation](number).then(() => note('ok', number)));
  }
}

main();
