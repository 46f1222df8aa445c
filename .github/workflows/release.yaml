name: Release

on:
  push:
    tags: ['v*']

permissions: {}

jobs:
  # Runs the project's code and dependencies, so it has no write permission.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      registry: ${{ steps.registry.outputs.name }}
      sha256: ${{ steps.archive.outputs.sha256 }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version-file: .nvmrc
          package-manager-cache: false
      - uses: azure/setup-helm@1a275c3b69536ee54be43f2070a358922e12c8d4 # v4.3.1
        with:
          version: v4.2.0
      - name: Choose the registry path, which must be lowercase
        id: registry
        run: echo "name=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_OUTPUT"
      - name: Check the tag and build the release files
        env:
          REGISTRY: ${{ steps.registry.outputs.name }}
        run: scripts/build-release.sh "$GITHUB_REF_NAME" "$REGISTRY/atomicraft"
      # An artifact does not keep file modes, but a tar archive does.
      - name: Archive the release files
        id: archive
        run: |
          tar -cf release.tar dist/release dist/image deploy/Dockerfile .dockerignore
          echo "sha256=$(sha256sum release.tar)" >>"$GITHUB_OUTPUT"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: release.tar

  ci:
    needs: build
    uses: ./.github/workflows/ci.yaml
    permissions:
      contents: read

  # Signs with the workflow's identity, so it runs none of the project's code.
  push:
    needs: [build, ci]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      packages: write
      id-token: write
    env:
      REGISTRY: ${{ needs.build.outputs.registry }}
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
      # Any job of this run can replace an artifact, but not the output of another job.
      - name: Extract the release files
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar --preserve-permissions -xf release.tar
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
      - uses: azure/setup-helm@1a275c3b69536ee54be43f2070a358922e12c8d4 # v4.3.1
        with:
          version: v4.2.0
      - name: Log in
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Build, push and sign the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker buildx create --use
          docker buildx build --file deploy/Dockerfile --target prebuilt --platform linux/amd64,linux/arm64 \
            --build-arg "VERSION=$version" --build-arg "REVISION=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --sbom=true --tag "$REGISTRY/atomicraft:$version" --metadata-file image.json --push .
          digest=$(jq --exit-status --raw-output '."containerimage.digest"' image.json)
          cosign sign --yes "$REGISTRY/atomicraft@$digest"
      - name: Push and sign the charts
        shell: bash
        run: |
          for chart in atomic-operator atomic-cluster; do
            helm push "dist/release/$chart-${GITHUB_REF_NAME#v}.tgz" "oci://$REGISTRY/charts" 2>&1 | tee push.log
            digest=$(grep --only-matching --max-count=1 --extended-regexp 'sha256:[0-9a-f]{64}' push.log)
            cosign sign --yes "$REGISTRY/charts/$chart@$digest"
          done
      - name: Sign the checksums
        run: cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json dist/release/SHA256SUMS
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: signature
          path: SHA256SUMS.sigstore.json

  draft:
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
      - name: Extract the release files
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar -xf release.tar dist/release
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: signature
          path: signature
      - name: Draft the GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes \
            dist/release/* signature/SHA256SUMS.sigstore.json
