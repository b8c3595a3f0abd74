<?php
// The trial of PHP's sessions in phpredis, with locking: session_trial.php NAME HOST PORT
// Prints the version first. Exits with 0 if every session kept its data.
[, , $host, $port] = $argv;
file_put_contents('php://stdout', phpversion('redis') . "\n");
set_error_handler(function ($level, $message) { throw new ErrorException($message); });
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://$host:$port");
ini_set('session.use_cookies', '0');
ini_set('redis.session.locking_enabled', '1');

for ($number = 0; $number < 20; $number++) {
    session_id("id$number");
    session_start();
    $_SESSION['number'] = $number;
    session_write_close();
    $_SESSION = [];
    session_start();
    if ($_SESSION['number'] !== $number) throw new Exception('the session has lost its data');
    session_destroy();
}
