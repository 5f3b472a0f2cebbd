# Runs the tests on a leased machine. Set the CI/CD variable TARBALL_URL to the URL of a tarball made by `npm pack`.
test:
  image: node:24
  interruptible: true
  variables:
    LEASEHOLD_URL: https://leasehold.example.com
  id_tokens:
    LEASEHOLD_TOKEN:
      aud: https://leasehold.example.com
  before_script:
    - npm install --global "$TARBALL_URL"
  script:
    # If the job is killed before it can release the lease, the idle timeout deletes the machine.
    - leasehold run --idle 3m --label "job=$CI_JOB_ID" --sync --download reports --download-to out -- make test
  artifacts:
    when: always
    paths: [out]
