// One trial of an npm application: node_trials.js NAME HOST PORT [PREFIX or settings]
// Prints the application's version first. Exits with 0 if the application did all its work.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const path = require('node:path');
const { promisify } = require('node:util');
const Redis = require('ioredis');
const { createClient } = require('redis');

const [name, host, port, prefix] = process.argv.slice(2);
const server = { host, port: Number(port) };
const prefixed = prefix ? { prefix } : {};
const numbers = [...Array(20).keys()];
const doubled = numbers.map((number) => 2 * number);

function fail(error) {
  console.error(error.previousErrors?.[0]?.message ?? error.message);
  process.exit(1);
}

async function nodeRedis() {
  return createClient({ socket: server }).on('error', fail).connect();
}

// Every queue gets plain jobs, a delayed job, and a job that fails once.
function double(data, isFirstAttempt) {
  if (data.fails && isFirstAttempt) throw new Error('the first attempt fails');
  return 2 * data.number;
}

const trials = {
  async bullmq() {
    const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
    const options = { connection: server, ...prefixed };
    const queue = new Queue('jobs', options).on('error', fail);
    const events = new QueueEvents('jobs', options).on('error', fail);
    await events.waitUntilReady();
    new Worker('jobs', async (job) => double(job.data, job.attemptsMade === 0), options)
      .on('error', fail);
    const jobs = await Promise.all(numbers.map((number) => queue.add(
      'double', { number, fails: number === 1 }, { attempts: 2, delay: number === 2 ? 200 : 0 })));
    assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), doubled);
    const job = (number) => ({ name: 'double', queueName: 'jobs', data: { number } });
    const flow = await new FlowProducer(options).add({ ...job(4), children: [job(5), job(6)] });
    assert.equal(await flow.job.waitUntilFinished(events), 8);
    assert.equal(await queue.getCompletedCount(), numbers.length + 3);
  },

  async bull() {
    const Queue = require('bull');
    const queue = new Queue('jobs', { redis: server, ...prefixed }).on('error', fail);
    queue.process(async (job) => double(job.data, job.attemptsMade === 0));
    const jobs = await Promise.all(numbers.map((number) => queue.add(
      { number, fails: number === 1 }, { attempts: 2, delay: number === 2 ? 200 : 0 })));
    assert.deepEqual(await Promise.all(jobs.map((job) => job.finished())), doubled);
    assert.equal((await queue.getJobCounts()).completed, numbers.length);
  },

  async 'bee-queue'() {
    const Queue = require('bee-queue');
    const queue = new Queue('jobs', { redis: server, activateDelayedJobs: true, ...prefixed });
    await queue.on('error', fail).ready();
    const results = [];
    for (const number of numbers) {
      const job = queue.createJob({ number, fails: number === 1 }).retries(1);
      if (number === 2) job.delayUntil(Date.now() + 1000);
      results.push(once(job, 'succeeded'));
      await job.save();
    }
    queue.process(async (job) => double(job.data, job.options.retries === 1));
    assert.deepEqual((await Promise.all(results)).flat(), doubled);
    assert.equal((await queue.checkHealth()).succeeded, numbers.length);
  },

  async 'connect-redis'() {
    const { RedisStore } = await import('connect-redis');
    const store = new RedisStore({ client: await nodeRedis() });
    const call = (method, ...given) => promisify(store[method]).call(store, ...given);
    for (const number of numbers) {
      await call('set', `id${number}`, { cookie: {}, number });
      await call('touch', `id${number}`, { cookie: {} });
      assert.equal((await call('get', `id${number}`)).number, number);
    }
    await call('destroy', 'id0');
    assert.equal((await call('all')).length, numbers.length - 1);
    await call('clear');
    assert.equal(await call('length'), 0);
  },

  async 'rate-limiter-flexible'() {
    const { RateLimiterRedis, RateLimiterRes } = require('rate-limiter-flexible');
    const storeClient = new Redis(server).on('error', fail);
    const limiter = new RateLimiterRedis({ storeClient, points: 2, duration: 600 });
    for (const number of numbers) {
      await limiter.consume(number);
      await limiter.consume(number);
      await assert.rejects(limiter.consume(number), RateLimiterRes);
      assert.equal((await limiter.get(number)).consumedPoints, 3);
      await limiter.delete(number);
      await limiter.block(number, 600);
      await assert.rejects(limiter.consume(number), RateLimiterRes);
    }
  },

  async redlock() {
    const Redlock = require('redlock');
    const redlock = new Redlock([new Redis(server)], { retryCount: 0 }).on('clientError', fail);
    for (const number of numbers) {
      const lock = await redlock.lock(`lock:${number}`, 60000);
      await assert.rejects(redlock.lock(`lock:${number}`, 60000), Redlock.LockError);
      await (await lock.extend(60000)).unlock();
      await redlock.lock(`lock:${number}`, 60000);
    }
    if (prefix) await (await redlock.lock(numbers.map((number) => prefix + number), 60000)).extend(60000);
  },

  async bottleneck() {
    const Bottleneck = require('bottleneck');
    const limiters = [0, 1].map(() => new Bottleneck({
      id: prefix ?? 'limiter', datastore: 'ioredis', clientOptions: server, maxConcurrent: 2, reservoir: 50,
    }).on('error', fail));
    let running = 0;
    const work = async (number) => {
      assert.ok(++running <= 2);
      await promisify(setTimeout)(5);
      --running;
      return 2 * number;
    };
    assert.deepEqual(await Promise.all(numbers.map((one) => limiters[one % 2].schedule(work, one))), doubled);
    assert.equal(await limiters[0].currentReservoir(), 30);
  },

  async 'node-resque'() {
    const { Queue, Scheduler, Worker } = require('node-resque');
    const options = { connection: { ...server, namespace: prefix ?? 'resque' }, timeout: 50 };
    const jobs = { double: { perform: async (number) => 2 * number } };
    const queue = new Queue(options, jobs);
    const worker = new Worker({ ...options, name: 'worker', queues: ['jobs'] }, jobs);
    const scheduler = new Scheduler(options);
    for (const part of [queue, worker, scheduler]) await part.on('error', fail).connect();
    for (const number of numbers) {
      const job = ['jobs', 'double', [number]];
      await (number === 2 ? queue.enqueueIn(200, ...job) : queue.enqueue(...job));
    }
    const results = [];
    worker.on('success', (_queue, _job, result) => results.push(result)).start();
    scheduler.start();
    while (results.length < numbers.length) await once(worker, 'success');
    assert.deepEqual(results.sort((a, b) => a - b), doubled);
    await scheduler.end();
    await worker.end();
    assert.equal((await queue.stats()).processed, '20');
  },

  async rsmq() {
    const RedisSMQ = require('rsmq');
    const queue = new RedisSMQ({ ...server, ns: prefix ?? 'rsmq' });
    for (const qname of ['a', 'b', 'c', 'd']) {
      await queue.createQueueAsync({ qname, vt: 600 });
      for (const number of numbers) await queue.sendMessageAsync({ qname, message: `${number}` });
      const received = [];
      for (const number of numbers) {
        const { id, message } = await queue[number % 2 ? 'popMessageAsync' : 'receiveMessageAsync']({ qname });
        received.push(Number(message));
        if (number % 4 === 0) assert.equal(await queue.deleteMessageAsync({ qname, id }), 1);
      }
      assert.deepEqual(received.sort((a, b) => a - b), numbers);
      assert.equal((await queue.getQueueAttributesAsync({ qname })).msgs, 5);
    }
  },

  async keyv() {
    const { createKeyv } = require('@keyv/redis');
    const { many, namespace } = JSON.parse(prefix ?? '{}');
    const cache = createKeyv(`redis://${host}:${port}`, { namespace }).on('error', fail);
    const keys = numbers.map((number) => `key${number}`);
    const fill = () => (many ? cache.setMany(keys.map((key, value) => ({ key, value })))
      : Promise.all(keys.map((key, number) => cache.set(key, number, 600000))));
    await fill();
    await cache.clear();
    assert.deepEqual(await cache.getMany(keys), keys.map(() => undefined));
    await fill();
    assert.deepEqual(await cache.getMany(keys), numbers);
    assert.ok(await (many ? cache.deleteMany(keys.slice(0, 10)) : cache.delete('key0')));
    assert.equal(await cache.has('key0'), false);
  },

  // Two servers, each with one client. fetchSockets() needs to know how many servers there are.
  async '@socket.io/redis-adapter'() {
    const { createAdapter } = require('@socket.io/redis-adapter');
    const { Server } = require('socket.io');
    const { io } = require('socket.io-client');
    const start = async () => {
      const web = http.createServer().listen(0, '127.0.0.1');
      await once(web, 'listening');
      const [publisher, subscriber] = [await nodeRedis(), await nodeRedis()];
      const sockets = new Server(web, { adapter: createAdapter(publisher, subscriber) });
      await subscriber.ping();
      const client = io(`http://127.0.0.1:${web.address().port}`);
      await once(client, 'connect');
      return { sockets, client };
    };
    const [first, second] = [await start(), await start()];
    for (const number of numbers) {
      first.sockets.emit('news', number);
      assert.deepEqual(await once(second.client, 'news'), [number]);
    }
    assert.equal((await first.sockets.fetchSockets()).length, 2);
  },
};

const manifest = path.join(__dirname, 'node_modules', name, 'package.json');
console.log(JSON.parse(fs.readFileSync(manifest)).version);
process.on('unhandledRejection', fail);
trials[name]().then(() => process.exit(0), fail);
