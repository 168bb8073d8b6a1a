<?php
// A producer and a worker for test_queues.py, on Symfony Messenger's own bus, worker and Redis transport.
// Usage: messenger.php produce|work DSN
require 'Symfony/Component/Messenger/autoload.php';
require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';

use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Worker;

final class Job
{
    public function __construct(public int $number)
    {
    }
}

function connect(string $dsn)
{
    return (new RedisTransportFactory())->createTransport($dsn, ['delete_after_ack' => true], new PhpSerializer());
}

// The producer reports each job. The worker starts again after an error, as under a process supervisor.
[, $role, $dsn] = $argv;
$handle = fn (Job $job) => file_put_contents(getenv('QUEUE_DONE'), sprintf("%07d\n", $job->number), FILE_APPEND);
$bus = new MessageBus([new HandleMessageMiddleware(new HandlersLocator([Job::class => [$handle]]))]);
$transport = null;
while ($role === 'work' || ($line = fgets(STDIN)) !== false) {
    try {
        $transport ??= connect($dsn);
        if ($role === 'work') {
            (new Worker(['jobs' => $transport], $bus))->run(['sleep' => 20000]);
        } else {
            $transport->send(new Envelope(new Job((int) $line)));
            echo "ok\n";
        }
    } catch (TransportException | RedisException | InvalidArgumentException $error) {
        fwrite(STDERR, "$role: {$error->getMessage()}\n");
        $transport = null;
        usleep(50000);
        echo $role === 'work' ? '' : "unknown\n";
    }
}
