<?php
// Laravel's queue for queues_suite.py, which describes the command line. The worker is the class
// behind `artisan queue:work`.
foreach (["Queue", "Redis", "Events", "Bus"] as $part) {
    require_once "Illuminate/$part/autoload.php";
}

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

[, , $role, $host, $port, $file] = $argv;
$name = $argv[6] ?? "default";

function note($number) {
    file_put_contents($GLOBALS["file"], "$number\n", FILE_APPEND);
}

class Note {
    public function fire($job, $number) {
        note($number);
        $job->delete();
    }
}

class Reporter implements ExceptionHandler {
    public function report(Throwable $error) { echo $error->getMessage(), "\n"; }
    public function shouldReport(Throwable $error) { return true; }
    public function render($request, Throwable $error) {}
    public function renderForConsole($output, Throwable $error) {}
}

// The library does not know its own version.
echo strtok(shell_exec("dpkg-query -W -f '\${Version}' php-illuminate-queue"), "+-"), "\n";
$capsule = new Illuminate\Queue\Capsule\Manager();
$container = $capsule->getContainer();
$container->instance("redis", new Illuminate\Redis\RedisManager(
    $container, "phpredis", ["default" => ["host" => $host, "port" => (int) $port]]));
// retry_after is short, so that a job whose move had an unknown outcome comes back soon.
$capsule->addConnection(["driver" => "redis", "queue" => $name, "retry_after" => 2]);

if ($role == "work") {
    $worker = new Worker($capsule->getQueueManager(), new Illuminate\Events\Dispatcher($container),
                         new Reporter(), fn () => false);
    exit($worker->daemon("default", $name, new WorkerOptions(sleep: 0.01, maxTries: 3)));
}
for ($number = 1; ; ++$number) {
    try {
        $capsule->getConnection()->push("Note", $number);
        note($number);
    } catch (RedisException $error) {
        echo $error->getMessage(), "\n";
    }
    usleep(10000);
}
