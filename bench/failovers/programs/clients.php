<?php
// phpredis for ../applications.py, which describes the command line.
[, , $role, $discovery, $key] = $argv;
$addresses = array_slice($argv, 5);

function note($kind, $text) {
    echo "> $kind $text\n";
}

function connect() {
    global $discovery, $addresses;
    if ($discovery == "cluster") return new RedisCluster(null, $addresses);
    [$host, $port] = explode(":", $addresses[0]);
    if ($discovery == "sentinel") {
        [$host, $port] = (new RedisSentinel($host, (int) $port))->getMasterAddrByName("mymaster");
    }
    $client = new Redis();
    $client->connect($host, (int) $port);
    return $client;
}

// Returns the reply, or null after an exception. Then the next call has a new client, as the next
// request of a web application would. For some errors phpredis only returns false.
function attempt($action) {
    static $client;
    $began = time();
    try {
        $reply = $action($client ??= connect());
        if (in_array(false, (array) $reply, true)) throw new Exception("false: {$client->getLastError()}");
        return $reply;
    } catch (Exception $error) {
        if (time() - $began >= ini_get("default_socket_timeout") && $GLOBALS["role"] != "subscribe") note("timeout", "");
        note("exception", $error->getMessage());
        $client = null;
        sleep(1);
    }
}

note("version", phpversion("redis"));
while ($role == "work") {
    if ($job = attempt(fn ($client) => $client->blPop(["$key:jobs"], 0))) note("got", $job[1]);
}
while ($role == "subscribe") {
    attempt(fn ($client) => $client->subscribe([$key], fn ($_, $channel, $number) => note("got", $number)));
}
while ([$operation, $number] = fscanf(STDIN, "%s %s")) {
    $twice = fn ($batch) => $batch->rPush($key, $number)->rPush($key, $number)->exec();
    $reply = attempt(fn ($client) => match ($operation) {
        "write" => $client->rPush($key, $number),
        "pipeline" => $twice($discovery == "cluster" ? $client->multi() : $client->pipeline()),
        "transaction" => $twice($client->multi()),
        "script" => $client->eval("return redis.call('RPUSH', KEYS[1], ARGV[1])", [$key, $number], 1),
        "job" => $client->rPush("$key:jobs", $number),
        "message" => $client->publish($key, $number),
    });
    if ($reply !== null) note("ok", $number);
}
