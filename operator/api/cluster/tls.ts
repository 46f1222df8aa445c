import { z } from 'zod';
import { durationSchema } from '../fields/duration.ts';
import { rule } from '../fields/validation-rule.ts';
import { optionalName } from '../fields/common-fields.ts';

/** The defaults of the lifetimes: 90 days and ten years. */
export const CERTIFICATE_LIFETIME = '2160h';
export const AUTHORITY_LIFETIME = '87600h';
const LIFETIME_MAX = '175200h';

/** The values of `tls.mode`, from the strictest. `Off` would be a boolean in YAML. */
export const TLS_MODES = ['Require', 'Prefer', 'Disable'] as const;
export type TlsMode = (typeof TLS_MODES)[number];

/** Returns the strictest of these modes; undefined if none is defined. */
export function strictestMode(modes: readonly (TlsMode | undefined)[]): TlsMode | undefined {
  return TLS_MODES.find((mode) => modes.includes(mode));
}

const LABEL = '[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?';
const HOST_NAME = new RegExp(String.raw`^(\*\.)?${LABEL}(\.${LABEL})*$`);

/** It has no default in the schema, because that would appear beside `secretName` too. */
const lifetime = (least: string, description: string) =>
  durationSchema.optional().meta({
    description,
    'x-kubernetes-validations': [
      rule(
        `self.matches("^([0-9]{1,9}([.][0-9]+)?(ms|s|m|h))+$") && duration(self) >= duration("${least}") && duration(self) <= duration("${LIFETIME_MAX}")`,
        `must be between ${least} and ${LIFETIME_MAX}, in s, m or h; 90 days are 2160h`,
      ),
    ],
  });

const certificateNames = (who: string) =>
  z
    .array(
      z
        .string()
        .min(1)
        .max(253)
        .regex(/^[A-Za-z0-9*._:/-]+$/),
    )
    .max(16)
    .optional()
    .meta({ description: `Certificate names of ${who}; * matches a part of a name.` });

/** Schema of `spec.tls`. */
export const tlsSchema = z
  .object({
    secretName: optionalName(
      'Your own Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for ' +
        '*.NAME-peer.NAMESPACE.svc, for both server and client authentication. Default: the ' +
        'operator issues and renews a CA and the certificate.',
    ),
    additionalNames: z.array(z.string().max(253).regex(HOST_NAME)).max(32).optional().meta({
      description:
        "Host names in lower case and IPv4 addresses for the issued certificate, beside the Services' names.",
      'x-kubernetes-list-type': 'atomic',
    }),
    certificateLifetime: lifetime(
      '5m',
      `Lifetime of the issued certificate, which is renewed after half of it. Default: ${CERTIFICATE_LIFETIME}.`,
    ),
    caLifetime: lifetime(
      '10m',
      'Lifetime of the issued CA. The next CA is trusted after a third of this time, and ' +
        `signs certificates after two thirds. Default: ${AUTHORITY_LIFETIME}.`,
    ),
    publicSecretName: optionalName(
      'Name of a Secret with tls.crt and tls.key, for example from a public CA. Clients that ' +
        'dial one of its DNS names get this certificate, as do Redis clients that send no name ' +
        '(SNI). It grants no role. Changing this field causes a rolling restart.',
    ),
    mode: z
      .enum(TLS_MODES)
      .default('Require')
      .meta({
        description:
          'Require: every connection must use TLS. Prefer: plaintext is accepted too, for use ' +
          'while clients migrate. Disable: no TLS, so passwords cross the network in clear text. ' +
          'It is refused while a member requires TLS, so roll out Prefer first.',
      }),
    adminNames: certificateNames('administrators, who may use `atomic admin`'),
    clientNames: certificateNames(
      'clients (if set, every client needs such a certificate; otherwise a password is enough)',
    ),
  })
  .optional()
  .meta({
    description:
      'TLS between members and for clients. If absent, a new cluster gets TLS as with {}, and an ' +
      'existing one keeps its mode; see status.tlsMode. A running group migrates without an outage.',
    'x-kubernetes-validations': [
      rule(
        '!has(self.secretName) || !(has(self.additionalNames) || has(self.certificateLifetime) || has(self.caLifetime))',
        'additionalNames and the lifetimes apply only to issued certificates: remove them or secretName',
      ),
    ],
  });

export type TlsSpec = NonNullable<z.output<typeof tlsSchema>>;
