name: Release

on:
  push:
    tags: ['v*']

permissions: {}

# See docs/guides/publishing.md.
env:
  SKIP_NPM: ${{ vars.SKIP_NPM == 'true' }}
  SKIP_PYPI: ${{ vars.SKIP_PYPI == 'true' }}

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
      - uses: azure/setup-helm@dda3372f752e03dde6b3237bc9431cdc2f7a02a2 # v5.0.0
        with:
          version: v4.2.0
      - name: Choose the registry path, which must be lowercase
        id: registry
        run: echo "name=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_OUTPUT"
      # npm rejects provenance from a repository that the package does not name.
      - name: Name the repository in the packages
        run: |
          url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git
          for folder in . client server/library; do
            (cd "$folder" && npm pkg set repository.type=git "repository.url=$url" "repository.directory=$folder")
          done
      - name: Name the publisher
        run: node scripts/name-publisher.ts "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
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
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: release
          path: release.tar

  # A separate job, so that the site's generator cannot change the release files.
  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      sha256: ${{ steps.archive.outputs.sha256 }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version-file: .nvmrc
          package-manager-cache: false
      - name: Name the publisher
        run: node scripts/name-publisher.ts "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - name: Build the site
        env:
          DOCS_BASE: ${{ vars.DOCS_BASE || format('/{0}/', github.event.repository.name) }}
        run: npm run docs
      - name: Archive the site
        id: archive
        run: |
          tar -cf site.tar dist/site
          echo "sha256=$(sha256sum site.tar)" >>"$GITHUB_OUTPUT"
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: site
          path: site.tar

  ci:
    needs: build
    uses: ./.github/workflows/ci.yaml
    permissions:
      contents: read

  # This job and the following ones can publish, so they run none of the project's code.
  # test/unit/scripts/workflows.test.ts lists what they may run.
  push:
    needs: [build, site, ci]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      packages: write
      id-token: write
    env:
      REGISTRY: ${{ needs.build.outputs.registry }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: artifact
      # Any job of this run can replace an artifact, but not the output of another job. Files that
      # were added beside the archive, such as an .npmrc, stay in a folder that no later step uses.
      - name: Extract the release files
        working-directory: artifact
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar --preserve-permissions -xf release.tar -C ..
      - uses: sigstore/cosign-installer@faadad0cce49287aee09b3a48701e75088a2c6ad # v4.0.0
      - uses: azure/setup-helm@dda3372f752e03dde6b3237bc9431cdc2f7a02a2 # v5.0.0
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
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: signature
          path: SHA256SUMS.sigstore.json

  # npm trusts the identity of this job, so there is no token.
  npm:
    if: vars.SKIP_NPM != 'true'
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 26.15.1
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: artifact
      - name: Extract the release files
        working-directory: artifact
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar -xf release.tar -C .. dist/release
      # A version can be published only once, so a repeated job skips the packages that are done.
      - name: Publish the packages
        env:
          NPM_CONFIG_PROVENANCE: true
        run: |
          version=${GITHUB_REF_NAME#v}
          for name in atomicraft atomicraft-client atomicraft-raft; do
            tarball=./dist/release/$name-$version.tgz
            published=$(npm view --silent "$name@$version" dist.shasum) || published=
            if [ -z "$published" ]; then
              npm publish "$tarball" --ignore-scripts --access public
            elif [ "$published" = "$(sha1sum "$tarball" | cut -d ' ' -f 1)" ]; then
              echo "$name@$version is already published"
            else
              echo "the registry has $name@$version with other contents: release a new version" >&2
              exit 1
            fi
          done

  # PyPI trusts the identity of this job too.
  pypi:
    if: vars.SKIP_PYPI != 'true'
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: artifact
      - name: Extract the wheel and the sdist
        working-directory: artifact
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar -xf release.tar -C .. --wildcards 'dist/release/*.whl' 'dist/release/atomicraft-[0-9]*.tar.gz'
      - uses: pypa/gh-action-pypi-publish@7245906fb61fa33a13554f9d5fb856fe61758086 # v1.14.3
        with:
          packages-dir: dist/release
          skip-existing: true

  # Go finds a module in a folder by the tag FOLDER/vVERSION. The module's path must name this
  # repository, so the tag gets a commit of its own with the renamed module, on no branch.
  go:
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: artifact
      - name: Extract the release files
        working-directory: artifact
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar -xf release.tar -C .. dist/release
      - name: Log in
        run: gh auth setup-git
      - name: Tag the module
        run: |
          git init --quiet module
          tar -xf "dist/release/atomicraft-go-${GITHUB_REF_NAME#v}.tar.gz" -C module \
            --exclude=.git --transform='s,^[^/]*,client/go,'
          git -C module add client/go
          git -C module -c user.name='github-actions[bot]' -c user.email='github-actions[bot]@users.noreply.github.com' \
            commit --quiet --message="Release the Go module of $GITHUB_SHA"
          git -C module push "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" "HEAD:refs/tags/client/go/$GITHUB_REF_NAME"

  pages:
    needs: [site, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: site
          path: artifact
      - name: Extract the site
        working-directory: artifact
        env:
          SHA256: ${{ needs.site.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          if tar -tvf site.tar | grep '^l'; then
            echo "Remove these symbolic links, because the upload would follow them." >&2
            exit 1
          fi
          tar -xf site.tar -C .. dist/site
      # A deployment fails if two attempts of this job have used the same name.
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          name: pages-${{ github.run_attempt }}
          path: dist/site
          # The site offers files such as the shop's .dockerignore for download.
          include-hidden-files: true
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
        id: deploy
        with:
          artifact_name: pages-${{ github.run_attempt }}

  draft:
    needs: [build, push]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: artifact
      - name: Extract the release files
        working-directory: artifact
        env:
          SHA256: ${{ needs.build.outputs.sha256 }}
        run: |
          sha256sum --check <<<"$SHA256"
          tar -xf release.tar -C .. dist/release
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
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
