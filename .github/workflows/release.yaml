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
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
          package-manager-cache: false
      - uses: azure/setup-helm@v4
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
      - run: tar -cf release.tar dist/release dist/image deploy/Dockerfile .dockerignore
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: release.tar

  ci:
    needs: build
    uses: ./.github/workflows/ci.yaml
    permissions:
      contents: read

  push:
    needs: [build, ci]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      packages: write
    env:
      REGISTRY: ${{ needs.build.outputs.registry }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: tar -xf release.tar
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - name: Log in
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Build and push the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker buildx create --use
          docker buildx build --file deploy/Dockerfile --platform linux/amd64,linux/arm64 \
            --build-arg "VERSION=$version" --build-arg "REVISION=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --sbom=true --tag "$REGISTRY/atomicraft:$version" --push .
      - name: Push the charts
        run: |
          for chart in dist/release/atomic-{operator,cluster}-*.tgz; do
            helm push "$chart" "oci://$REGISTRY/charts"
          done

  draft:
    needs: push
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: tar -xf release.tar dist/release
      - name: Draft the GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes dist/release/*
