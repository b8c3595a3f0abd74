<?php
// One trial of a PHP framework with phpredis: php_trials.php NAME HOST PORT [SETTING]
// Prints the version first. Exits with 0 if the framework did all its work.
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Cache\Adapter\TagAwareAdapter;

function expect($what, $found, $wanted) {
    if ($found === $wanted) return;
    echo "$what: ", json_encode($found), " instead of ", json_encode($wanted), "\n";
    exit(1);
}

function print_version($package) {
    echo strtok(shell_exec("dpkg-query -W -f '\${Version}' $package"), "+-"), "\n";
}

function try_symfony($host, $port, $adapter) {
    require_once "Symfony/Component/Cache/autoload.php";
    print_version("php-symfony-cache");
    $redis = RedisAdapter::createConnection("redis://$host:$port");
    $keys = array_map(fn ($number) => "item$number", range(0, 59));
    foreach (["", "app"] as $namespace) {  // clear() sends FLUSHDB without a namespace
        $cache = $adapter == "RedisTagAwareAdapter" ? new RedisTagAwareAdapter($redis, $namespace)
            : new TagAwareAdapter(new RedisAdapter($redis, $namespace), null, 0);
        $save = function () use ($cache, $keys) {
            foreach ($keys as $number => $key) {
                expect("save", $cache->save($cache->getItem($key)->set($number)->tag("tag" . $number % 2)), true);
            }
        };
        $hits = fn () => count(array_filter([...$cache->getItems($keys)], fn ($item) => $item->isHit()));
        $save();
        expect("clear", [$hits(), $cache->clear(), $hits()], [60, true, 0]);
        $save();
        expect("invalidateTags", [$cache->invalidateTags(["tag0"]), $hits()], [true, 30]);
        expect("deleteItems", [$cache->deleteItems(["item1", "item3"]), $hits()], [true, 28]);
    }
}

function try_laravel($host, $port, $name = "default") {
    foreach (["Queue", "Redis", "Events", "Bus"] as $part) require_once "Illuminate/$part/autoload.php";
    print_version("php-illuminate-queue");
    $capsule = new Illuminate\Queue\Capsule\Manager();
    $capsule->getContainer()->instance("redis", new Illuminate\Redis\RedisManager(
        $capsule->getContainer(), "phpredis", ["default" => ["host" => $host, "port" => (int) $port]]));
    $capsule->addConnection(["driver" => "redis", "queue" => $name]);
    $queue = $capsule->getConnection();
    foreach (range(0, 19) as $number) $queue->push("Job", $number);
    $queue->later(600, "Job", 20);
    foreach (range(0, 9) as $number) {
        $job = $queue->pop();
        expect("pop", $job?->payload()["data"], $number);
        $number % 2 ? $job->delete() : $job->release(600);
    }
    expect("size", $queue->size(), 16);
}

set_exception_handler(fn ($error) => expect("exception", $error->getMessage(), null));
("try_" . $argv[1])(...array_slice($argv, 2));
