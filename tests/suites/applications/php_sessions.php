<?php
// Tries PHP's sessions in php-redis or php-memcached, for codec_suite.py.
[, $name, $host, $port, $text] = $argv;
$handler = substr($name, strlen('php-'));
// After any other output, PHP refuses to change the settings of sessions.
function say($line) { file_put_contents('php://stdout', "$line\n"); }
$warnings = [];
set_error_handler(function ($level, $message) use (&$warnings) { $warnings[] = $message; });
ini_set('session.save_handler', $handler);
ini_set('session.save_path', $handler === 'redis' ? "tcp://$host:$port" : "$host:$port");
ini_set('session.use_cookies', '0');

/** Returns true if a session keeps its data through all steps of its life. */
function keeps($data) {
    session_id(session_create_id());
    session_start();
    $_SESSION['data'] = $data;
    session_write_close();
    $is_kept = true;
    // An unchanged session only gets a new expiry.
    foreach (['session_write_close', fn() => session_regenerate_id(true) && session_write_close(), 'session_destroy'] as $step) {
        $_SESSION = [];
        session_start();
        $is_kept = $is_kept && ($_SESSION['data'] ?? null) === $data;
        $step();
    }
    session_start();
    $is_kept = $is_kept && $_SESSION === [];
    $_SESSION['data'] = $data;  // stays for the search
    session_write_close();
    return $is_kept;
}

$locking = $handler === 'redis' ? 'redis.session.locking_enabled' : 'memcached.sess_locking';
$settings = ['defaults' => [], 'strict mode' => ['session.use_strict_mode' => '1'],
             'with locking' => [$locking => '1'], 'without locking' => [$locking => '0']];
if ($handler === 'memcached') $settings['text protocol'] = ['memcached.sess_binary_protocol' => '0'];
say('version: ' . phpversion($handler));
foreach ($settings as $operation => $values) {
    $warnings = [];
    foreach ($values as $key => $value) ini_set($key, $value);
    $works = keeps($text) && keeps(array_map(fn($number) => "$text $number", range(0, 200))) && !$warnings;
    say($works ? "works: $operation" : "fails: $operation: " . ($warnings[0] ?? 'the session has lost its data'));
    foreach ($values as $key => $value) ini_restore($key);
}
