<?php

namespace App;

use League\Flysystem\Config;
use League\Flysystem\Local\LocalFilesystemAdapter;
use League\Flysystem\UnableToReadFile;
use League\Flysystem\UnableToWriteFile;

/** Stands in for Flysystem's S3 adapter, which Debian lacks. The parent class only supplies the methods that the shop never calls. */
class Bucket extends LocalFilesystemAdapter
{
    public function __construct(private array $config)
    {
    }

    public function read(string $path): string
    {
        [$status, $response] = $this->request('GET', $path);
        if ($status !== 200) {
            throw UnableToReadFile::fromLocation($path, $response);
        }

        return $response;
    }

    public function write(string $path, string $contents, Config $config): void
    {
        [$status, $response] = $this->request('PUT', $path, $contents);
        if ($status !== 200) {
            throw UnableToWriteFile::atLocation($path, $response);
        }
    }

    /** Returns the status, and the response or the reason why there is none. */
    private function request(string $method, string $path, string $body = ''): array
    {
        $curl = curl_init("{$this->config['endpoint']}/{$this->config['bucket']}/$path");
        curl_setopt_array($curl, [
            CURLOPT_CUSTOMREQUEST => $method,
            CURLOPT_POSTFIELDS => $body,
            CURLOPT_HTTPHEADER => ['Content-Type: application/octet-stream', 'X-Amz-Content-Sha256: '.hash('sha256', $body)],
            CURLOPT_AWS_SIGV4 => "aws:amz:{$this->config['region']}:s3",
            CURLOPT_USERPWD => "{$this->config['key']}:{$this->config['secret']}",
            CURLOPT_RETURNTRANSFER => true,
        ]);
        $response = curl_exec($curl);

        return [curl_getinfo($curl, CURLINFO_RESPONSE_CODE), $response.curl_error($curl)];
    }
}
