// Reads what a store has responded from an error of the SDK.
import * as z from 'zod';
import { messageOf, systemErrorCode } from '../../common/model/error.ts';

/** The result of a Job, which holds the text, is limited. */
const TEXT_LENGTH_MAX = 600;
const WEB_PAGE = /<(!doctype )?html/i;

const statusSchema = z.object({ $metadata: z.object({ httpStatusCode: z.int() }) });
/** The SDK keeps a body that it cannot parse. */
const bodySchema = z.object({ $responseBodyText: z.string() });

/** Returns the error code of S3, such as NoSuchKey, or the name of any other error. */
export function s3ErrorCode(error: unknown): string {
  return typeof error === 'object' && error !== null && 'name' in error ? String(error.name) : '';
}

/** Returns undefined if there was no response. */
export function httpStatusOf(error: unknown): number | undefined {
  return statusSchema.safeParse(error).data?.$metadata.httpStatusCode;
}

/** Returns whether the store lacks a feature that the request has used. */
export function isNotImplemented(error: unknown): boolean {
  return httpStatusOf(error) === 501 || s3ErrorCode(error) === 'NotImplemented';
}

/** Returns the status, the code and the message of a failure, as far as it has them, in one line. */
export function failureText(error: unknown): string {
  if (systemErrorCode(error) === 'EPROTO' && messageOf(error).includes('wrong version number'))
    return 'the URL has https://, but that port does not use TLS';
  const code = s3ErrorCode(error);
  const status = httpStatusOf(error);
  // The SDK adds lines of advice for programmers to some messages.
  const [message = ''] = messageOf(error).split('\n');
  const body = bodySchema.safeParse(error).data?.$responseBodyText;
  const quote =
    body !== undefined && WEB_PAGE.test(body) ? 'a web page instead of an S3 response' : body;
  const text = quote ?? (code === 'Error' ? message : `${code}: ${message}`);
  const line = text
    .slice(0, TEXT_LENGTH_MAX)
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .replace(/\.? ?$/, '');
  return status === undefined ? line : `HTTP ${status}, ${line}`;
}
