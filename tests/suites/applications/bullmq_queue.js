// BullMQ for queues_suite.py, which describes the command line.
'use strict';
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');

const [, role, host, port, file, prefix] = process.argv.slice(2);
const options = { connection: { host, port: Number(port) }, ...(prefix ? { prefix } : {}) };
const note = (number) => fs.appendFileSync(file, `${number}\n`);
const report = (error) => console.error(error.message);

async function add() {
  const queue = new Queue('jobs', options).on('error', report);
  for (let number = 1; ; ++number) {
    await queue.add('note', { number }).then(() => note(number), report);
    await sleep(10);
  }
}

// The times are short, so that a job whose move had an unknown outcome comes back soon.
function work() {
  const times = { lockDuration: 2000, stalledInterval: 1000, runRetryDelay: 500 };
  new Worker('jobs', async (job) => note(job.data.number), { ...options, ...times })
    .on('error', report);
}

console.log(JSON.parse(fs.readFileSync(`${__dirname}/node_modules/bullmq/package.json`)).version);
({ add, work })[role]();
